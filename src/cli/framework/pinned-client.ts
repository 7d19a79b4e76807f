import { QuorateError } from '../../base/quorate-error.ts';
import { otherCluster } from '../../client/routing/cluster-pin.ts';
import { type Credentials, credentialsOf } from '../../client/transport/credentials.ts';
import { NodeClient } from '../../client/transport/node-client.ts';

/** The credentials of a command, and the cluster that its nodes must belong to. */
export interface ConnectionArgs extends Credentials {
  readonly clusterId?: string | undefined;
}

/** Picks the connection arguments that are set in a larger set of values. */
export function connectionOf(args: ConnectionArgs): Partial<Record<keyof ConnectionArgs, string>> {
  const { clusterId } = args;
  return { ...credentialsOf(args), ...(clusterId !== undefined && { clusterId }) };
}

/** A client whose `connect` fails unless the node belongs to the cluster that `clusterId` names. */
export class PinnedClient extends NodeClient {
  readonly #clusterId: string | undefined;

  constructor(address: string, args: ConnectionArgs) {
    super(address, args);
    this.#clusterId = args.clusterId;
  }

  override async connect(timeoutMs?: number): Promise<void> {
    await super.connect(timeoutMs);
    if (this.#clusterId === undefined) return;
    const { clusterId } = await this.describeCluster();
    if (clusterId === this.#clusterId) return;
    const reason = clusterId
      ? `${otherCluster}, which has ID ${clusterId}, expected ${this.#clusterId}`
      : 'its cluster ID is not known yet';
    const details = { target: this.target, mayHaveApplied: false, reason };
    throw new QuorateError('CONNECTION_FAILED', details, `cannot use ${this.target}: ${reason}`);
  }
}
