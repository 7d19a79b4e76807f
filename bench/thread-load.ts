import { LatencyHistogram } from '../src/cli/bench/latency-histogram.ts';
import { type CompletedCall, Load } from '../src/cli/bench/load.ts';
import type { Clock } from '../src/runtime/clock.ts';
import type { Random } from '../src/runtime/random.ts';
import { chooseKeys } from './key-choice.ts';
import type { LimitedClient } from './load-clients.ts';
import type { LoadSpec, ThreadOutcome } from './load-spec.ts';

/** How long after the middle of a phase the calls count as later ones. */
const settleMs = 2_000;
/** Errors caused by too much load: a result of an open loop, not a failure. */
const codesOfOpenLoad = ['OVERLOADED', 'READ_TIMEOUT', 'WRITE_TIMEOUT'];
const tickMs = 1;
/**
 * The most calls an open loop makes in one turn; with more, refusals would not be seen before it
 * ends.
 */
const perTurnMax = 256;

/** The part of a load that one thread makes. */
export class ThreadLoad {
  readonly #clock: Clock;
  readonly #spec: Omit<LoadSpec, 'subject'>;
  readonly #clients: readonly LimitedClient[];
  readonly #load: Load;
  readonly #choose: () => number;
  readonly #startMs: number;
  readonly #middleMs: number;
  readonly #refusals = new LatencyHistogram();
  readonly #before = new LatencyHistogram();
  readonly #after = new LatencyHistogram();
  readonly #perTenth: number[] = [];

  constructor(
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    spec: Omit<LoadSpec, 'subject'>,
    clients: readonly LimitedClient[],
    signal: AbortSignal,
  ) {
    const { pace, distribution, firstKey, keys } = spec;
    const choose = chooseKeys(random, distribution, keys);
    this.#clock = clock;
    this.#spec = spec;
    this.#clients = clients;
    this.#choose = () => firstKey + choose();
    this.#startMs = clock.monotonicMs();
    this.#middleMs = this.#startMs + (pace.kind === 'once' ? 0 : pace.durationMs / 2);
    const onCall = (call: CompletedCall) => this.#add(call);
    const overloadCodes = pace.kind === 'open' ? codesOfOpenLoad : undefined;
    this.#load = new Load(clock, { signal, onCall, ...(overloadCodes && { overloadCodes }) });
  }

  /** Right answers so far; for a load that calls each key once, the keys that are done. */
  get answers(): number {
    return this.#load.latencies.count;
  }

  /**
   * Settles when the last answer has arrived. @throws QuorateError the last of too many failures.
   */
  async run(): Promise<ThreadOutcome> {
    const { pace, firstKey, keys } = this.#spec;
    let unsent = 0;
    if (pace.kind === 'open') unsent = await this.#callAtRate(pace.perSecond, pace.durationMs);
    else if (pace.kind === 'once') {
      await this.#load.callEach(this.#clients, pace.inFlight, firstKey, keys);
    } else {
      await this.#load.callFor(this.#clients, pace.inFlight, pace.durationMs, this.#choose);
    }
    return {
      ...this.#load.outcome(),
      unsent,
      refusals: this.#refusals.recorded,
      before: this.#before.recorded,
      after: this.#after.recorded,
      perTenth: this.#perTenth,
    };
  }

  /**
   * An open loop: calls are due at fixed times, and one that a stall holds up counts with its wait.
   * These are the latencies seen by callers who do not wait for each other. The loop looks at the
   * clock about once a millisecond; a call may leave that late, and its latency includes the delay.
   *
   * @returns how many calls were due but never made because no client had room.
   */
  async #callAtRate(perSecond: number, durationMs: number): Promise<number> {
    const total = Math.floor((perSecond * durationMs) / 1_000);
    const dueMs = (index: number) => this.#startMs + (index * 1_000) / perSecond;
    const lanes = this.#clients.map((client) => ({ client, open: 0 }));
    let [sent, turn] = [0, 0];
    /** The next client with room, if any. */
    const laneWithRoom = () => {
      for (let tried = 0; tried < lanes.length; tried++) {
        turn = (turn + 1) % lanes.length;
        const lane = lanes[turn];
        if (lane !== undefined && lane.open < lane.client.inFlightMax) return lane;
      }
      return undefined;
    };
    /** @returns whether another call is due and there is room for it. */
    const send = (): boolean => {
      const nowMs = this.#clock.monotonicMs();
      for (let made = 0; sent < total && dueMs(sent) <= nowMs; made++) {
        if (made === perTurnMax) return true;
        const lane = laneWithRoom();
        if (lane === undefined) return false;
        lane.open++;
        void this.#load.call(lane.client, this.#choose(), dueMs(sent++)).then(() => {
          lane.open--;
        });
      }
      return false;
    };
    while (this.#clock.monotonicMs() < this.#startMs + durationMs && !this.#load.isOver) {
      await this.#load.pause(send() ? 0 : tickMs);
    }
    send();
    const nowMs = this.#clock.monotonicMs();
    let unsent = 0;
    for (let index = sent; index < total && dueMs(index) <= nowMs; index++) {
      unsent++;
      this.#load.latencies.add(nowMs - dueMs(index));
    }
    while (lanes.some(({ open }) => open > 0)) await this.#load.pause(tickMs);
    return unsent;
  }

  #add({ dueMs, madeMs, endMs, isRight, error }: CompletedCall): void {
    // The time to refuse counts from the call: the client is not to blame if the loop was late.
    if (error?.code === 'OVERLOADED') this.#refusals.add(endMs - madeMs);
    if (!isRight) return;
    if (endMs < this.#middleMs) this.#before.add(endMs - dueMs);
    else if (dueMs >= this.#middleMs + settleMs) this.#after.add(endMs - dueMs);
    const tenth = Math.floor((endMs - this.#startMs) / 100);
    while (this.#perTenth.length <= tenth) this.#perTenth.push(0);
    this.#perTenth[tenth] = (this.#perTenth[tenth] ?? 0) + 1;
  }
}
