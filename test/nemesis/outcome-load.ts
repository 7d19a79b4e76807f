import type { Credentials } from '../../src/client/transport/credentials.ts';
import type { Call } from '../simulation/checkers/history.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { Caller } from './caller.ts';
import { clientTlsOf } from './client-certificates.ts';
import { HttpCaller } from './http-caller.ts';
import { Load, type LoadOptions, type TimedCall, type Workload } from './load.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import { OutcomeWorkload, VolleyWorkload } from './outcome-workload.ts';
import { StubCaller } from './stub-caller.ts';
import { TypedCaller } from './typed-caller.ts';

export interface OutcomeLoadOptions extends LoadOptions {
  readonly timeoutMs: number;
}

export interface Volleys {
  /** Sends a few increments through each client at once. */
  readonly send: () => void;
  /** Closes the clients once their calls have ended. */
  readonly end: () => void;
}

/**
 * An event that lasts milliseconds must find calls in flight. Their limit keeps a burst from
 * overloading a slow machine.
 */
const burstOptions = { rate: 200, warmUpMs: 0, inFlightMax: 10 };
const volleyOptions = { rate: 0, warmUpMs: 0, inFlightMax: 12 };
const volleyCallsPerCaller = 2;

/**
 * Writes through every kind of client, to check that each reports true outcomes.
 *
 * Stubs and HTTP do not move writes to another node, and a burst stays on the faulty one. These calls
 * are therefore checked for consistency but do not count toward the success rates.
 */
export class OutcomeLoad {
  readonly #cluster: NemesisCluster;
  readonly #workload: OutcomeWorkload;
  readonly #volleyWorkload = new VolleyWorkload();
  readonly #options: OutcomeLoadOptions;
  /** The continuous load, followed by the bursts and volleys. */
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
    const callers = await this.#connect(this.#cluster.nodes.credentials);
    this.#add(this.#workload, callers, this.#options).start();
  }

  /**
   * Connects new clients of every kind to one node, and starts a burst of calls.
   *
   * @returns a function that ends the burst. Calls in flight continue.
   */
  async burst(node: string, credentials: Credentials): Promise<() => void> {
    const callers = await this.#connect(credentials, node);
    const load = this.#add(this.#workload, callers, burstOptions);
    load.start();
    return () => void load.stop().then(() => this.#close(callers));
  }

  /**
   * Connects new clients of every kind to one node, which are idle between volleys of increments. A
   * burst cannot time its calls: on a slow machine, most of them wait in the queues of their keys.
   */
  async volleys(node: string, credentials: Credentials): Promise<Volleys> {
    const callers = await this.#connect(credentials, node);
    const load = this.#add(this.#volleyWorkload, callers, volleyOptions);
    return {
      send: () => load.send(callers.length * volleyCallsPerCaller),
      end: () => void load.stop().then(() => this.#close(callers)),
    };
  }

  /** Settles when the last call has ended. */
  async stop(): Promise<void> {
    await Promise.all(this.#loads.map((load) => load.stop()));
  }

  /** Reads every key at QUORUM, as part of the history. @returns the unreadable keys. */
  async readAll(): Promise<readonly string[]> {
    const keys = [...this.#workload.keys, ...this.#volleyWorkload.keys];
    return (await this.#loads[0]?.readAll(keys)) ?? [];
  }

  /** Closes the clients. Must be called with no call in flight. */
  close(): Promise<void> {
    return this.#close([...this.#openCallers]);
  }

  #add(workload: Workload, callers: readonly Caller[], options: LoadOptions): Load {
    const load = new Load(workload, callers, options);
    this.#loads.push(load);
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
