import { QuorateError } from '../../base/quorate-error.ts';
import { verdictOf } from '../../client/routing/retry-policy.ts';
import { openSeeds, type Seed, type Seeds } from '../../client/routing/seeds.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import type { Target } from '../../model/target.ts';
import type { Clock } from '../../runtime/clock.ts';
import { clientClosed } from '../../runtime/open-work.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import { type ConnectionArgs, PinnedClient } from './pinned-client.ts';

/** The dependencies of a coordinator selector. */
export interface CoordinatorComponents<Client> {
  readonly clock: Clock;
  readonly seeds: Seeds;
  /** Makes a client of the node at `host:port`. */
  readonly open: (address: string) => Client;
}

/** A node that failed as coordinator, with its error. */
export interface FailedNode {
  readonly node: Seed;
  readonly error: QuorateError;
}

/** Receives each new coordinator and the nodes that failed since the previous one. */
export type OnCoordinatorChange = (
  failures: readonly FailedNode[],
  to: Seed,
  hasOtherNodes: boolean,
) => void;

type Connectable = Pick<NodeClient, 'connect' | 'close'>;

/** Timeout for reconnecting to the current coordinator. */
const reconnectMsMax = 500;
/** Minimum timeout per node, even if earlier attempts used up the deadline. */
const connectMsMin = 100;
/** A firewall or VPN may drop an idle connection without closing it. */
const idleMsMax = 5_000;

/**
 * Sends requests through one coordinator at a time: the first reachable node, then the next if it
 * fails. Operators need to know which node they are using, so the CLI does not use `QuorateClient`,
 * which spreads requests over all nodes and hides failovers. The two share discovery and retry
 * rules.
 */
export class CoordinatorSelector<Client extends Connectable = NodeClient> {
  readonly #components: CoordinatorComponents<Client>;
  readonly #onMoved: OnCoordinatorChange;
  /** In the order in which they are tried; nodes that failed move to the end. */
  #nodes: readonly Seed[] = [];
  #current: { readonly node: Seed; readonly client: Client } | undefined;
  #connecting: Promise<Client> | undefined;
  /** When the connection was opened, or its last successful request began. */
  #workedAtMs = 0;
  #isClosed = false;
  /** The nodes that failed since a coordinator was last selected. */
  #failures: FailedNode[] = [];

  constructor(
    components: CoordinatorComponents<Client>,
    onMoved: OnCoordinatorChange = () => undefined,
  ) {
    this.#components = components;
    this.#onMoved = onMoved;
  }

  /** Whether failover is possible. */
  get hasOtherNodes(): boolean {
    return this.#nodes.length > 1;
  }

  /** The addresses of the target's nodes other than the coordinator. */
  get otherAddresses(): readonly string[] {
    const addresses = new Set(this.#nodes.map(({ address }) => address));
    return [...addresses].filter((address) => address !== this.#current?.node.address);
  }

  /**
   * Runs a request on the coordinator. Retries on another node only if the error is specific to the
   * coordinator and the request was definitely not applied.
   *
   * @throws QuorateError the request's error. If no node is reachable, nothing is sent and the code
   * is NO_COORDINATOR, or CONNECTION_FAILED for a single node.
   */
  async use<Result>(timeoutMs: number, call: (client: Client) => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      this.#closeIfIdle();
      const client = await this.connect(timeoutMs);
      try {
        return await this.#run(client, call);
      } catch (thrown: unknown) {
        const error = QuorateError.from(thrown);
        const canFailOver = isNodeSpecific(error);
        if (canFailOver || isClientTimeout(error)) this.#markFailed(client, error);
        if (!canFailOver || error.mayHaveApplied || attempt >= this.#nodes.length) throw error;
      }
    }
  }

  /**
   * Runs a request on the coordinator, without retrying. The request may concern that node itself, so
   * replacing an idle connection never moves it to another node.
   *
   * @throws QuorateError as {@link use}
   */
  async useOnce<Result>(
    timeoutMs: number,
    call: (client: Client) => Promise<Result>,
  ): Promise<Result> {
    const client = await this.connect(timeoutMs);
    const idleNode = this.#closeIfIdle();
    if (idleNode === undefined) return this.#run(client, call);
    const reconnect = async (): Promise<Client> => {
      const replacement = await this.#connectToFirst([idleNode], timeoutMs);
      if (replacement === undefined) throw unreachable(this.#failures.slice(-1), [idleNode]);
      return replacement;
    };
    return this.#run(await this.#shareAttempt(reconnect), call);
  }

  /** Returns a client connected to the coordinator. @throws QuorateError as {@link use} */
  connect(timeoutMs: number): Promise<Client> {
    return this.#shareAttempt(() => this.#connect(timeoutMs));
  }

  /** Lets concurrent callers share one connection attempt. */
  #shareAttempt(attempt: () => Promise<Client>): Promise<Client> {
    this.#connecting ??= attempt().finally(() => {
      this.#connecting = undefined;
    });
    return this.#connecting;
  }

  /** Closes the connection and prevents new ones. */
  close(): void {
    this.#isClosed = true;
    this.#current?.client.close();
  }

  async #run<Result>(client: Client, call: (client: Client) => Promise<Result>): Promise<Result> {
    // The end would prove nothing: an interrupted watch also succeeds on a dead connection.
    const startMs = this.#components.clock.monotonicMs();
    const result = await call(client);
    this.#workedAtMs = startMs;
    return result;
  }

  /**
   * Makes the next request reconnect, because a write on a dead connection cannot be retried.
   *
   * @returns the node whose connection was closed.
   */
  #closeIfIdle(): Seed | undefined {
    if (this.#current === undefined || this.#connecting !== undefined) return undefined;
    if (this.#components.clock.monotonicMs() - this.#workedAtMs < idleMsMax) return undefined;
    const { node, client } = this.#current;
    client.close();
    this.#current = undefined;
    this.#nodes = [node, ...this.#nodes.filter(({ address }) => address !== node.address)];
    return node;
  }

  async #connect(timeoutMs: number): Promise<Client> {
    const current = this.#current;
    if (current !== undefined) {
      try {
        await current.client.connect(Math.min(timeoutMs, reconnectMsMax));
        return current.client;
      } catch (error: unknown) {
        this.#markFailed(current.client, QuorateError.from(error));
      }
    }
    const tried = this.#nodes;
    const known = await this.#connectToFirst(tried, timeoutMs);
    if (known !== undefined) return known;
    try {
      this.#nodes = await this.#components.seeds.list(timeoutMs);
    } catch (error: unknown) {
      // Nodes keep serving during a ZooKeeper outage, so keep the previous list.
      if (tried.length === 0) throw error;
    }
    const isNew = (node: Seed) => !tried.some(({ address }) => address === node.address);
    const found = await this.#connectToFirst(this.#nodes.filter(isNew), timeoutMs);
    if (found !== undefined) return found;
    throw unreachable(this.#failures.splice(0), this.#nodes);
  }

  async #connectToFirst(nodes: readonly Seed[], timeoutMs: number): Promise<Client | undefined> {
    const { clock, open } = this.#components;
    const endMs = clock.monotonicMs() + timeoutMs;
    for (const [index, node] of nodes.entries()) {
      if (this.#isClosed) throw clientClosed();
      const client = open(node.address);
      this.#current = { node, client };
      try {
        // A host that drops packets must not use up the time for the others.
        const shareMs = (endMs - clock.monotonicMs()) / (nodes.length - index);
        await client.connect(Math.max(shareMs, connectMsMin));
      } catch (error: unknown) {
        this.#markFailed(client, QuorateError.from(error));
        continue;
      }
      this.#workedAtMs = clock.monotonicMs();
      const failures = this.#failures.splice(0);
      this.#onMoved(this.hasOtherNodes ? failures : [], node, this.hasOtherNodes);
      return client;
    }
    return undefined;
  }

  #markFailed(client: Client, error: QuorateError): void {
    const current = this.#current;
    // A concurrent request may have already failed over.
    if (current?.client !== client) return;
    client.close();
    this.#current = undefined;
    const { node } = current;
    const isOther = ({ address }: Seed) => address !== node.address;
    this.#nodes = [...this.#nodes.filter(isOther), node];
    this.#failures = [...this.#failures.filter((one) => isOther(one.node)), { node, error }];
  }
}

/** Creates a selector for a target. It connects on first use. */
export function openCoordinator(
  target: Target,
  connection: ConnectionArgs,
  onMoved?: OnCoordinatorChange,
): CoordinatorSelector {
  const machine = { clock: new SystemClock(), random: new SystemRandom() };
  const opening = openSeeds(machine, target);
  const seeds = { list: async (timeoutMs: number) => (await opening).list(timeoutMs) };
  return new CoordinatorSelector<NodeClient>(
    { clock: machine.clock, seeds, open: (address) => new PinnedClient(address, connection) },
    onMoved,
  );
}

/** Whether another node may succeed where this one failed. */
function isNodeSpecific(error: QuorateError): boolean {
  return verdictOf({ fate: 'refused', error }, false) === 'elsewhere';
}

/** Whether the node never responded. Timeouts that a coordinator reports include `required`. */
function isClientTimeout({ code, details }: QuorateError): boolean {
  return (code === 'READ_TIMEOUT' || code === 'WRITE_TIMEOUT') && !('required' in details);
}

function unreachable(failures: readonly FailedNode[], nodes: readonly Seed[]): QuorateError {
  const [only] = failures;
  if (only !== undefined && nodes.length === 1) return only.error;
  const reasonOf = ({ error }: FailedNode) => error.details['reason'] ?? error.message;
  const each = [...new Set(failures.map(reasonOf))].map((reason) => {
    const affected = failures.filter((failure) => reasonOf(failure) === reason);
    return `${affected.map(({ node }) => nameOf(node)).join(', ')}: ${reason}`;
  });
  const details = { mayHaveApplied: false, missing: 'connection' };
  return new QuorateError('NO_COORDINATOR', details, `no node responds (${each.join('; ')})`);
}

/** A node's display name. */
export function nameOf({ name, address }: Seed): string {
  return name === undefined ? address : `${name} at ${address}`;
}
