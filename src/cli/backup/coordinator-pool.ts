/**
 * Spreads the batches of an import over several nodes.
 *
 * The first node is the one that the user was told about, and its errors are the import's errors.
 * Additional nodes only add speed. They are probed in the background, used once they are known to
 * be equivalent to the first node, and dropped after their first failure. Their batch then goes to
 * the first node. New writes use only the first node, because repeating one could undo a later put
 * or delete.
 */
import { afterEffect, isRefusal } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ImportMode, ImportOutcome, NodeClient } from '../../client/transport/node-client.ts';
import type { DescribedCluster, ImportedEntry } from '../../client/transport/responses.ts';
import type { Clock } from '../../runtime/clock.ts';

export type PoolClient = Pick<
  NodeClient,
  'connect' | 'describeCluster' | 'importEntries' | 'destroy'
>;

interface PoolComponents {
  readonly clock: Clock;
  /** Connected, and closed by the caller. */
  readonly first: PoolClient;
  /** Makes a client that never reconnects, because another cluster may take over the address. */
  readonly open: (address: string) => PoolClient;
}

interface Member {
  readonly client: PoolClient;
  batchesInFlight: number;
}

/** Few batches are in flight, so more connections would be idle. */
const additionalNodesMax = 7;
/** How long a batch waits for an additional node before it goes to the first node. */
const responseMsMax = 2_000;

export class CoordinatorPool {
  readonly #components: PoolComponents;
  readonly #addresses: readonly string[];
  readonly #first: Member;
  /** The nodes in use, least recently chosen first. */
  readonly #members = new Set<Member>();
  readonly #opened: PoolClient[] = [];
  #batches = 0;
  #isClosed = false;

  /** @param addresses the additional nodes, as `host:port`. */
  constructor(components: PoolComponents, addresses: readonly string[]) {
    this.#components = components;
    this.#addresses = addresses.slice(0, additionalNodesMax);
    this.#first = { client: components.first, batchesInFlight: 0 };
    this.#members.add(this.#first);
  }

  /** As {@link NodeClient.importEntries}, on the least busy node. */
  async importEntries(
    entries: readonly ImportedEntry[],
    mode: ImportMode,
    onWarning?: (warning: string) => void,
  ): Promise<readonly ImportOutcome[]> {
    if (mode.asNew && !mode.dryRun)
      return this.#first.client.importEntries(entries, mode, onWarning);
    // An import of one batch needs no other node. A failed probe only leaves its node unused.
    if (++this.#batches === 2 && this.#addresses.length > 0)
      this.#discover().catch(() => undefined);
    const send = async (member: Member): Promise<readonly ImportOutcome[]> => {
      member.batchesInFlight++;
      try {
        return await member.client.importEntries(entries, mode, onWarning);
      } finally {
        member.batchesInFlight--;
      }
    };
    const member = this.#choose();
    if (member === this.#first) return send(member);
    try {
      return await this.#limitWait(send(member));
    } catch (error: unknown) {
      this.#members.delete(member);
      if (this.#isClosed) throw error;
      return isRefusal(error) ? send(this.#first) : afterEffect(send(this.#first));
    }
  }

  /** Closes the connections to the additional nodes, without waiting for their probes. */
  close(): void {
    this.#isClosed = true;
    for (const client of this.#opened) client.destroy();
  }

  #choose(): Member {
    const chosen = [...this.#members].reduce((best, member) =>
      member.batchesInFlight < best.batchesInFlight ? member : best,
    );
    this.#members.delete(chosen);
    this.#members.add(chosen);
    return chosen;
  }

  #limitWait<Result>(response: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const timer = this.#components.clock.schedule(responseMsMax, () =>
        reject(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true })),
      );
      response.finally(() => timer.cancel()).then(resolve, reject);
    });
  }

  async #discover(): Promise<void> {
    const reference = await this.#first.client.describeCluster();
    // Without these, no other node can be shown to be equivalent.
    if (this.#isClosed || reference.clusterId === '' || !releaseOf(reference)) return;
    await Promise.allSettled(this.#addresses.map((address) => this.#probe(address, reference)));
  }

  async #probe(address: string, reference: DescribedCluster): Promise<void> {
    const client = this.#components.open(address);
    this.#opened.push(client);
    await client.connect();
    if (isEquivalent(await client.describeCluster(), reference)) {
      this.#members.add({ client, batchesInFlight: 0 });
    }
  }
}

/** Whether another node would handle a batch as the reference node does. */
function isEquivalent(other: DescribedCluster, reference: DescribedCluster): boolean {
  const reachable = reachableFrom(other);
  return (
    other.clusterId === reference.clusterId &&
    other.node !== reference.node &&
    releaseOf(other) === releaseOf(reference) &&
    other.status === 'ready' &&
    other.clock === 'agrees' &&
    // A partitioned node would delay its batches until they time out.
    reachableFrom(reference).every((name) => reachable.includes(name))
  );
}

function releaseOf({ node, nodes }: DescribedCluster): string | undefined {
  return nodes.find(({ name }) => name === node)?.version;
}

function reachableFrom({ nodes }: DescribedCluster): readonly string[] {
  return nodes.filter(({ liveness }) => liveness === 'up').map(({ name }) => name);
}
