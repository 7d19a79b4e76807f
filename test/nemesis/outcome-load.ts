import type { Credentials } from '../../src/client/transport/credentials.ts';
import type { Call } from '../checkers/history.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { Caller } from './caller.ts';
import { clientTlsOf } from './client-certificates.ts';
import { HttpCaller } from './http-caller.ts';
import { Load, type LoadOptions, type TimedCall } from './load.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import { OutcomeWorkload } from './outcome-workload.ts';
import { StubCaller } from './stub-caller.ts';
import { TypedCaller } from './typed-caller.ts';

export interface OutcomeLoadOptions extends LoadOptions {
  readonly timeoutMs: number;
}

/**
 * An event that lasts milliseconds must find calls in flight. Their limit keeps a burst from
 * overloading a slow machine.
 */
const burstOptions = { rate: 200, warmUpMs: 0, inFlightMax: 10 };

/**
 * Writes through every kind of client, to check that each reports true outcomes.
 *
 * Stubs and HTTP do not move writes to another node, and a burst stays on the faulty one. These calls
 * are therefore checked for consistency but do not count toward the success rates.
 */
export class OutcomeLoad {
  readonly #cluster: NemesisCluster;
  readonly #workload: OutcomeWorkload;
  readonly #options: OutcomeLoadOptions;
  /** The continuous load, followed by the bursts. */
  readonly #loads: Load[] = [];
  readonly #openCallers = new Set<Caller>();

  constructor(cluster: NemesisCluster, random: SeededRandom, options: OutcomeLoadOptions) {
    this.#cluster = cluster;
    this.#workload = new OutcomeWorkload(random);
    this.#options = options;
  }

  get calls(): readonly TimedCall[] {
    return this.#loads.flatMap(({ calls }) => calls);
  }

  get history(): readonly Call[] {
    return this.#loads.flatMap(({ history }) => history);
  }

  /** Starts the continuous load on all nodes. */
  async start(): Promise<void> {
    this.#begin(await this.#connect(this.#cluster.nodes.credentials), this.#options);
  }

  /**
   * Connects new clients of every kind to one node, and starts a burst of calls.
   *
   * @returns a function that ends the burst. Calls in flight continue.
   */
  async burst(node: string, credentials: Credentials): Promise<() => void> {
    const callers = await this.#connect(credentials, node);
    const load = this.#begin(callers, burstOptions);
    return () => void load.stop().then(() => this.#close(callers));
  }

  /** Settles when the last call has ended. */
  async stop(): Promise<void> {
    await Promise.all(this.#loads.map((load) => load.stop()));
  }

  /** Reads every key at QUORUM, as part of the history. @returns the unreadable keys. */
  async readAll(): Promise<readonly string[]> {
    return (await this.#loads[0]?.readAll()) ?? [];
  }

  /** Closes the clients. Must be called with no call in flight. */
  close(): Promise<void> {
    return this.#close([...this.#openCallers]);
  }

  #begin(callers: readonly Caller[], options: LoadOptions): Load {
    const load = new Load(this.#workload, callers, options);
    this.#loads.push(load);
    load.start();
    return load;
  }

  /** @param node the only node to use; all by default. */
  async #connect(credentials: Credentials, node?: string): Promise<readonly Caller[]> {
    const cluster = this.#cluster;
    const addresses = () =>
      (node ? [node] : cluster.names).map((name) => cluster.nodes.address(name));
    const { timeoutMs } = this.#options;
    const options = { ...credentials, timeoutMs, ...(node && { coordinator: node }) };
    const typed = await Promise.all(
      [true, false].map((pipelining) =>
        TypedCaller.connect(addresses(), { ...options, pipelining }),
      ),
    );
    const tls = clientTlsOf(credentials);
    const callers = [...typed, new StubCaller(addresses(), tls), new HttpCaller(addresses, tls)];
    for (const caller of callers) this.#openCallers.add(caller);
    return callers;
  }

  async #close(callers: readonly Caller[]): Promise<void> {
    const open = callers.filter((caller) => this.#openCallers.delete(caller));
    await Promise.all(open.map((caller) => caller.stop()));
  }
}
