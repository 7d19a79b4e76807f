import { LatencyHistogram } from '../../src/cli/bench/latency-histogram.ts';
import { type CompletedCall, Load } from '../../src/cli/bench/load.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import type { Random } from '../../src/runtime/random.ts';
import { chooseKeys } from './key-choice.ts';
import type { LimitedClient } from './load-clients.ts';
import type { LoadSpec, ThreadOutcome } from './load-spec.ts';

/** Calls due at least this long after the midpoint of a phase count in the `after` histogram. */
const settleMs = 2_000;
/** An open loop may cause these errors by design, so they do not abort it. */
const openLoopOverloadCodes = ['OVERLOADED', 'READ_TIMEOUT', 'WRITE_TIMEOUT'];
const tickMs = 1;
/** Open-loop calls per event loop iteration. Larger bursts would delay observing rejections. */
const burstMax = 256;

/** One thread's share of a load. */
export class ThreadLoad {
  readonly #clock: Clock;
  readonly #spec: Omit<LoadSpec, 'target'>;
  readonly #clients: readonly LimitedClient[];
  readonly #load: Load;
  readonly #choose: () => number;
  readonly #startMs: number;
  readonly #middleMs: number;
  readonly #refusals = new LatencyHistogram();
  readonly #before = new LatencyHistogram();
  readonly #after = new LatencyHistogram();
  readonly #successesPer100Ms: number[] = [];

  constructor(
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    spec: Omit<LoadSpec, 'target'>,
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
    const overloadCodes = pace.kind === 'open' ? openLoopOverloadCodes : undefined;
    this.#load = new Load(clock, { signal, onCall, ...(overloadCodes && { overloadCodes }) });
  }

  /** Successful calls so far, or completed keys for a load that calls each key once. */
  get successes(): number {
    return this.#load.latencies.count;
  }

  /**
   * Settles after the last response. @throws QuorateError if too many calls fail.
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
      successesPer100Ms: this.#successesPer100Ms,
    };
  }

  /**
   * Runs an open loop. Latency counts from each call's scheduled time, which avoids coordinated
   * omission. The loop polls the clock about once a millisecond, and latencies include that delay.
   *
   * @returns the number of calls that were due but never sent because all clients were at capacity.
   */
  async #callAtRate(perSecond: number, durationMs: number): Promise<number> {
    const total = Math.floor((perSecond * durationMs) / 1_000);
    const dueMs = (index: number) => this.#startMs + (index * 1_000) / perSecond;
    const lanes = this.#clients.map((client) => ({ client, inFlight: 0 }));
    let [sent, laneIndex] = [0, 0];
    /** The next client with spare capacity, if any. */
    const laneWithRoom = () => {
      for (let tried = 0; tried < lanes.length; tried++) {
        laneIndex = (laneIndex + 1) % lanes.length;
        const lane = lanes[laneIndex];
        if (lane !== undefined && lane.inFlight < lane.client.inFlightMax) return lane;
      }
      return undefined;
    };
    /** @returns whether another call is due and a client has capacity for it. */
    const send = (): boolean => {
      const nowMs = this.#clock.monotonicMs();
      for (let burst = 0; sent < total && dueMs(sent) <= nowMs; burst++) {
        if (burst === burstMax) return true;
        const lane = laneWithRoom();
        if (lane === undefined) return false;
        lane.inFlight++;
        void this.#load.call(lane.client, this.#choose(), dueMs(sent++)).then(() => {
          lane.inFlight--;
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
    while (lanes.some(({ inFlight }) => inFlight > 0)) await this.#load.pause(tickMs);
    return unsent;
  }

  #add({ dueMs, madeMs, endMs, isRight, error }: CompletedCall): void {
    // Rejection latency counts from the actual send, to exclude the loop's own delay.
    if (error?.code === 'OVERLOADED') this.#refusals.add(endMs - madeMs);
    if (!isRight) return;
    if (endMs < this.#middleMs) this.#before.add(endMs - dueMs);
    else if (dueMs >= this.#middleMs + settleMs) this.#after.add(endMs - dueMs);
    const bucket = Math.floor((endMs - this.#startMs) / 100);
    while (this.#successesPer100Ms.length <= bucket) this.#successesPer100Ms.push(0);
    this.#successesPer100Ms[bucket] = (this.#successesPer100Ms[bucket] ?? 0) + 1;
  }
}
