import { bytesToMapKey } from '../../base/bytes.ts';
import { rangeOfPrefix } from '../../model/key-range.ts';
import { isLeaseKey, leaseDurationOf, leasePrefixes } from '../../model/lease.ts';
import type { Token } from '../../model/partitioner.ts';
import { isLasting, recordIn } from '../../model/record-layout.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import { absentSince, type VersionedValue } from '../../model/versioned-value.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { Leases } from '../protocol/ports.ts';
import type { RecordStore } from '../storage/records/storage.ts';
import { versionUnlessCorrupt } from './replica-reads.ts';

/** The dependencies of {@link LeaseTimers}. */
export interface LeaseTimersContext extends Pick<NodeContext, 'clock' | 'ring'> {
  readonly storage: Pick<RecordStore, 'versionOf' | 'visit'>;
}

interface LeaseTimer {
  readonly version: Version;
  readonly token: Token;
  /** A GC threshold above this clock would collect the lease. */
  readonly absentSince: bigint;
  /** Monotonic. */
  readonly untilMs: number;
}

const sweepSizeMin = 1_024;

/**
 * Times each lease on this replica's monotonic clock, from the moment its record arrives.
 *
 * The holder counts from before it sent that record, so it gives up before any timer ends. One
 * replica whose timer has ended therefore proves that the lease is free, whatever the wall clocks do.
 * Timers are not persisted: a restart starts them again, which can only delay a takeover.
 */
export class LeaseTimers implements Leases {
  readonly #context: LeaseTimersContext;
  /** A lease without an entry has ended. */
  readonly #timers = new Map<string, LeaseTimer>();
  #sweepSize = sweepSizeMin;

  /** Starts a timer for every stored lease. */
  constructor(context: LeaseTimersContext) {
    this.#context = context;
    for (const prefix of leasePrefixes) {
      const walk = { range: rangeOfPrefix(prefix), isReverse: false, keysMax: Infinity };
      context.storage.visit(walk, isLeaseKey, (key, bytes) => {
        if (!isLasting(bytes)) this.#start(key, recordIn(bytes));
        return true;
      });
    }
  }

  note(key: Uint8Array, record: VersionedValue): void {
    if (!isLeaseKey(key)) return;
    const isNewer = (than: Version | undefined) => compareVersions(record.version, than) > 0;
    const timed = this.#timers.get(bytesToMapKey(key))?.version;
    if (isNewer(timed) && isNewer(versionUnlessCorrupt(this.#context.storage, key)))
      this.#start(key, record);
  }

  isRunning(key: Uint8Array, record: VersionedValue | undefined): boolean | undefined {
    const duration = leaseDurationOf(key, record);
    if (duration === undefined) return undefined;
    const untilMs = this.#timers.get(bytesToMapKey(key))?.untilMs ?? -Infinity;
    if (this.#context.clock.monotonicMs() < untilMs) return true;
    return duration.isExact ? false : undefined;
  }

  isAnyRunningBelow(tokens: TokenSet, threshold: bigint): boolean {
    this.#sweep();
    for (const { token, absentSince } of this.#timers.values()) {
      if (absentSince < threshold && tokens.has(token)) return true;
    }
    return false;
  }

  #start(key: Uint8Array, record: VersionedValue): void {
    const { clock, ring } = this.#context;
    const duration = leaseDurationOf(key, record);
    if (duration === undefined) {
      this.#timers.delete(bytesToMapKey(key));
      return;
    }
    if (this.#timers.size >= this.#sweepSize) this.#sweep();
    this.#timers.set(bytesToMapKey(key), {
      version: record.version,
      token: ring.current.partitioner.tokenOf(key),
      absentSince: absentSince(record) ?? 0n,
      untilMs: clock.monotonicMs() + duration.ms,
    });
  }

  /** Removes the timers that have ended. */
  #sweep(): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const [key, { untilMs }] of this.#timers) if (untilMs <= nowMs) this.#timers.delete(key);
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#timers.size);
  }
}
