import { QuorateError } from '../../base/quorate-error.ts';
import { verdictOf } from '../../client/routing/retry-policy.ts';
import { openSeeds, type Seed, type Seeds } from '../../client/routing/seeds.ts';
import type { Credentials } from '../../client/transport/credentials.ts';
import { NodeClient } from '../../client/transport/node-client.ts';
import type { Target } from '../../model/target.ts';
import type { Clock } from '../../runtime/clock.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';

/**
 * Talks to one node of a cluster at a time, for people, who want to know which one it is: the first
 * that answers, and the next one when it fails. Programs use `client/typed`, which talks to all nodes at
 * once and hides their failures. Both find nodes in the same way and share the rules for retries.
 */
export interface CoordinatorComponents<Client> {
  readonly clock: Clock;
  readonly seeds: Seeds;
  /** Makes a client of the node at `host:port`. */
  readonly open: (address: string) => Client;
}

/** A node that was given up, and why. */
export interface LeftNode {
  readonly node: Seed;
  readonly error: QuorateError;
}

/** Told of each new coordinator, and of the nodes that have failed since the last one. */
export type OnMoved = (left: readonly LeftNode[], to: Seed, isOneOfMany: boolean) => void;

type Connectable = Pick<NodeClient, 'connect' | 'close'>;

/** How long a connection that worked before may take to reconnect. */
const reconnectMsMax = 500;
/** The least time for each connection, however long the others took. */
const connectMsMin = 100;

export class CoordinatorSelector<Client extends Connectable = NodeClient> {
  readonly #components: CoordinatorComponents<Client>;
  readonly #onMoved: OnMoved;
  /** In the order in which they are tried; nodes that failed move to the end. */
  #nodes: readonly Seed[] = [];
  #current: { readonly node: Seed; readonly client: Client } | undefined;
  #connecting: Promise<Client> | undefined;
  #isClosed = false;
  /** The nodes that failed since the last one answered. */
  #left: LeftNode[] = [];

  constructor(components: CoordinatorComponents<Client>, onMoved: OnMoved = () => undefined) {
    this.#components = components;
    this.#onMoved = onMoved;
  }

  /** Whether there are other nodes to move on to. */
  get isOneOfMany(): boolean {
    return this.#nodes.length > 1;
  }

  /**
   * Makes a call through the current node, and through another one if this one certainly did nothing.
   *
   * @throws QuorateError NO_COORDINATOR, or CONNECTION_FAILED if there is only one node; nothing was
   *   sent then.
   */
  async use<Result>(timeoutMs: number, call: (client: Client) => Promise<Result>): Promise<Result> {
    for (let tries = 1; ; tries++) {
      const client = await this.connect(timeoutMs);
      try {
        return await call(client);
      } catch (thrown: unknown) {
        const error = QuorateError.from(thrown);
        const isItsOwn = isOfOneNode(error);
        if (isItsOwn || isSilence(error)) this.#leave(client, error);
        if (!isItsOwn || error.mayHaveApplied || tries >= this.#nodes.length) throw error;
      }
    }
  }

  /** A client of the node, connected. @throws QuorateError as {@link use} */
  connect(timeoutMs: number): Promise<Client> {
    // Calls made at the same time share the search for a node.
    this.#connecting ??= this.#connect(timeoutMs).finally(() => {
      this.#connecting = undefined;
    });
    return this.#connecting;
  }

  /** Ends the connection for good. */
  close(): void {
    this.#isClosed = true;
    this.#current?.client.close();
  }

  async #connect(timeoutMs: number): Promise<Client> {
    const current = this.#current;
    if (current !== undefined) {
      try {
        await current.client.connect(Math.min(timeoutMs, reconnectMsMax));
        return current.client;
      } catch (error: unknown) {
        this.#leave(current.client, QuorateError.from(error));
      }
    }
    const tried = this.#nodes;
    const known = await this.#firstOf(tried, timeoutMs);
    if (known !== undefined) return known;
    try {
      this.#nodes = await this.#components.seeds.list(timeoutMs);
    } catch (error: unknown) {
      // The nodes serve without ZooKeeper, so the last list is still good.
      if (tried.length === 0) throw error;
    }
    const isNew = (node: Seed) => !tried.some(({ address }) => address === node.address);
    const found = await this.#firstOf(this.#nodes.filter(isNew), timeoutMs);
    if (found !== undefined) return found;
    throw unreachable(this.#left.splice(0), this.#nodes);
  }

  /** Connects to the first node that answers. */
  async #firstOf(nodes: readonly Seed[], timeoutMs: number): Promise<Client | undefined> {
    const { clock, open } = this.#components;
    const endMs = clock.monotonicMs() + timeoutMs;
    for (const [index, node] of nodes.entries()) {
      if (this.#isClosed) {
        throw new QuorateError('CANCELLED', { mayHaveApplied: false }, 'the client is closed');
      }
      const client = open(node.address);
      this.#current = { node, client };
      try {
        // A host that drops packets must not use up the time for the others.
        const shareMs = (endMs - clock.monotonicMs()) / (nodes.length - index);
        await client.connect(Math.max(shareMs, connectMsMin));
      } catch (error: unknown) {
        this.#leave(client, QuorateError.from(error));
        continue;
      }
      const left = this.#left.splice(0);
      this.#onMoved(this.isOneOfMany ? left : [], node, this.isOneOfMany);
      return client;
    }
    return undefined;
  }

  #leave(client: Client, error: QuorateError): void {
    const current = this.#current;
    // Another call may have given it up already.
    if (current?.client !== client) return;
    client.close();
    this.#current = undefined;
    const { node } = current;
    const isOther = ({ address }: Seed) => address !== node.address;
    this.#nodes = [...this.#nodes.filter(isOther), node];
    this.#left = [...this.#left.filter((one) => isOther(one.node)), { node, error }];
  }
}

/** A coordinator of a target; it connects at its first use. */
export function openCoordinator(
  target: Target,
  credentials: Credentials,
  onMoved?: OnMoved,
): CoordinatorSelector {
  const machine = { clock: new SystemClock(), random: new SystemRandom() };
  const opening = openSeeds(machine, target);
  const seeds = { list: async (timeoutMs: number) => (await opening).list(timeoutMs) };
  return new CoordinatorSelector(
    { clock: machine.clock, seeds, open: (address) => new NodeClient(address, credentials) },
    onMoved,
  );
}

/** Whether another node may succeed where this one failed. */
function isOfOneNode(error: QuorateError): boolean {
  return verdictOf({ fate: 'refused', error }, false) === 'elsewhere';
}

/** Whether the node did not answer at all: the timeouts that it reports itself count its replicas. */
function isSilence({ code, details }: QuorateError): boolean {
  return (code === 'READ_TIMEOUT' || code === 'WRITE_TIMEOUT') && !('required' in details);
}

function unreachable(left: readonly LeftNode[], nodes: readonly Seed[]): QuorateError {
  const [only] = left;
  if (only !== undefined && nodes.length === 1) return only.error;
  const reasons = [...new Set(left.map(({ error }) => String(error.details['reason'])))];
  const each = reasons.map((reason) => {
    const silent = left.filter(({ error }) => error.details['reason'] === reason);
    return `${silent.map(({ node }) => nameOf(node)).join(', ')}: ${reason}`;
  });
  const details = { mayHaveApplied: false, missing: 'connection' };
  return new QuorateError('NO_COORDINATOR', details, `no node answers (${each.join('; ')})`);
}

/** How a node is shown to people. */
export function nameOf({ name, address }: Seed): string {
  return name === undefined ? address : `${name} at ${address}`;
}
