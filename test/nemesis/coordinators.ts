import { QuorateError, type QuorateErrorCode } from '../../src/base/quorate-error.ts';
import type { NodeClient } from '../../src/client/transport/node-client.ts';
import type { ConsistencyLevel } from '../../src/model/consistency-level.ts';
import type { SeededRandom } from '../support/simulated-time.ts';

/**
 * Client-side load balancing. Each request goes to the healthiest node with the fewest requests in
 * flight. This limits the requests lost when a node fails: an unresponsive node accumulates no more
 * than the other nodes have in flight.
 */
export type Side = 'reads' | 'writes';

export interface Coordinator {
  readonly name: string;
  readonly client: NodeClient;
  readonly open: Record<Side, number>;
  lastAnswerMs: number;
  status: Standing;
}

/**
 * Node health, best first. A `silent` node may just be slow; a `refusing` one returned an error.
 */
const statuses = ['good', 'silent', 'refusing'] as const;
type Standing = (typeof statuses)[number];

/** A node is avoided after this long with a request in flight and no responses. */
export const suspectAfterMs = 250;
/** Timeout for opening a connection. */
const connectMsMax = 250;
const probeEveryMs = 250;
/** Further requests would only queue in the node and become uncertain if it failed. */
const openMax: Readonly<Record<Side, number>> = { reads: 32, writes: 16 };
const probeKey = Uint8Array.of(0, 0);
/** Errors caused by the node rather than the request. */
const ofOneNode: readonly QuorateErrorCode[] = [
  'CONNECTION_FAILED',
  'NODE_NOT_READY',
  'CLOCK_SKEW',
];

interface Waiting {
  readonly resolve: (coordinator: Coordinator) => void;
  /** The coordinator to exclude. */
  readonly than: Coordinator | undefined;
}

export class Coordinators {
  readonly #random: SeededRandom;
  readonly #all: readonly Coordinator[];
  readonly #waiting: Readonly<Record<Side, Waiting[]>> = { reads: [], writes: [] };
  readonly #timer: NodeJS.Timeout;

  constructor(random: SeededRandom, clients: ReadonlyMap<string, NodeClient>) {
    this.#random = random;
    this.#all = [...clients].map(([name, client]) => ({
      name,
      client,
      open: { reads: 0, writes: 0 },
      lastAnswerMs: 0,
      status: 'good',
    }));
    this.#timer = setInterval(() => {
      for (const one of this.#all) if (one.status !== 'good') void this.#probe(one);
    }, probeEveryMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Waits for a free slot on a coordinator. The caller must then call {@link ask} immediately. */
  first(side: Side): Promise<Coordinator> {
    return new Promise((resolve) => {
      this.#waiting[side].push({ resolve, than: undefined });
      this.#serve(side);
    });
  }

  /** Picks a different coordinator for a retry, ahead of queued first attempts. */
  other(side: Side, than: Coordinator): Promise<Coordinator> {
    return new Promise((resolve) => {
      this.#waiting[side].unshift({ resolve, than });
      this.#serve(side);
    });
  }

  /** Makes one attempt and releases the slot. @throws QuorateError */
  async ask<Answer>(
    coordinator: Coordinator,
    side: Side,
    level: ConsistencyLevel,
    send: (client: NodeClient) => Promise<Answer>,
  ): Promise<Answer> {
    const sentMs = performance.now();
    const judge = () => {
      if (coordinator.lastAnswerMs < sentMs) this.#lower(coordinator, 'silent');
    };
    // setImmediate lets responses that arrived while this process was busy be read first.
    const slow = setTimeout(() => setImmediate(judge), suspectAfterMs);
    try {
      // Connect first: a request that was never sent has definitely failed, whereas a connection
      // error during the call leaves it uncertain.
      await coordinator.client.connect(connectMsMax);
      const answer = await send(coordinator.client);
      coordinator.lastAnswerMs = performance.now();
      const isQuick = coordinator.lastAnswerMs - sentMs < suspectAfterMs;
      if (isQuick && coordinator.status === 'silent') coordinator.status = 'good';
      return answer;
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      const isAlone = error.code === 'NOT_ENOUGH_REPLICAS' && level === 'QUORUM';
      const isQuick = performance.now() - sentMs < suspectAfterMs;
      if (isAlone || ofOneNode.includes(error.code)) {
        this.#lower(coordinator, isQuick ? 'refusing' : 'silent');
      }
      throw error;
    } finally {
      clearTimeout(slow);
      coordinator.open[side]--;
      this.#serve(side);
    }
  }

  #lower(coordinator: Coordinator, to: Standing): void {
    const isLower = statuses.indexOf(to) > statuses.indexOf(coordinator.status);
    if (isLower) coordinator.status = to;
  }

  #best(side: Side, than: Coordinator | undefined): Coordinator | undefined {
    const able = bestOf(this.#all.filter((one) => one !== than)).filter(
      ({ open }) => open[side] < openMax[side],
    );
    return able.length === 0 ? undefined : this.#leastOpen(side, able);
  }

  #leastOpen(side: Side, from: readonly Coordinator[]): Coordinator {
    const least = Math.min(...from.map(({ open }) => open[side]));
    return this.#random.pick(from.filter(({ open }) => open[side] === least));
  }

  /** Assigns free slots to waiters in queue order. */
  #serve(side: Side): void {
    const waiting = this.#waiting[side];
    for (let [next] = waiting; next !== undefined; [next] = waiting) {
      const found = this.#best(side, next.than);
      if (found === undefined) return;
      found.open[side]++;
      waiting.shift();
      next.resolve(found);
    }
  }

  /** Marks a node healthy again if it serves a QUORUM read in time. */
  async #probe(suspect: Coordinator): Promise<void> {
    try {
      await suspect.client.get(probeKey, { timeoutMs: suspectAfterMs });
    } catch {
      return;
    }
    suspect.status = 'good';
    suspect.lastAnswerMs = performance.now();
    for (const side of ['reads', 'writes'] as const) this.#serve(side);
  }
}

/** The coordinators that are tied for the best health. */
function bestOf(coordinators: readonly Coordinator[]): readonly Coordinator[] {
  const best = statuses.find((one) => coordinators.some(({ status }) => status === one));
  return coordinators.filter(({ status }) => status === best);
}
