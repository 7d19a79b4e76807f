import { type Access, perList, sampleLimits, type TrafficList } from '../../model/traffic.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { failedReply, type ReplicaReply, refused } from '../protocol/replica-messages.ts';
import type { SampleRequest } from '../protocol/traffic-messages.ts';
import { FrequentNames } from './frequent-names.ts';

interface Sample extends Record<Access, number>, Readonly<Record<TrafficList, FrequentNames>> {
  readonly startMs: number;
  expiry?: Timer;
}

/** A sample ends if it is not polled for this long, because its gathering node may have failed. */
const idleMsMax = 10_000;

/**
 * Counts the client requests of this node for the samples in progress; see gather-traffic.ts.
 * Without a sample it has no counters and no timers.
 */
export class TrafficSampler {
  readonly #clock: Clock;
  readonly #samples = new Map<bigint, Sample>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isSampling(): boolean {
    return this.#samples.size > 0;
  }

  /** Counts one request in every sample. */
  record(access: Access, list: 'keys' | 'prefixes', name: Uint8Array, caller: Uint8Array): void {
    for (const sample of this.#samples.values()) {
      sample[access]++;
      sample[list].add(name, access);
      sample.callers.add(caller, access);
    }
  }

  /** Starts, continues or ends a sample, and returns its counts. */
  handle({ operation, round }: SampleRequest): ReplicaReply {
    if (this.#isStopped) return failedReply;
    const known = this.#samples.get(round);
    if (known === undefined && this.#samples.size >= sampleLimits.concurrentMax)
      return refused('not-now');
    const nowMs = this.#clock.monotonicMs();
    const sample: Sample = known ?? {
      startMs: nowMs,
      reads: 0,
      writes: 0,
      ...perList(() => new FrequentNames()),
    };
    sample.expiry?.cancel();
    if (operation === 'end-sample') this.#samples.delete(round);
    else {
      this.#samples.set(round, sample);
      sample.expiry = this.#clock.schedule(idleMsMax, () => this.#samples.delete(round));
    }
    const { reads, writes, startMs } = sample;
    const lists = perList((list) => sample[list].summary());
    return { outcome: 'sample', sampledMs: Math.round(nowMs - startMs), reads, writes, ...lists };
  }

  /** Ends all samples, and fails later requests. */
  stop(): void {
    this.#isStopped = true;
    for (const { expiry } of this.#samples.values()) expiry?.cancel();
    this.#samples.clear();
  }
}
