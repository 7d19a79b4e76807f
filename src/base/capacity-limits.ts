/**
 * The limits on queued and cached work, as one object. Production always uses the defaults. The
 * simulator shrinks them, so that a few callers reach the refusals and evictions that otherwise need
 * thousands.
 */
import {
  linkBytesMax,
  linkRequestsMax,
  pipelineBytesMax,
  pipelineCallsMax,
  readBytesInFlightMax,
  requestBytesInFlightMax,
  requestsInFlightMax,
  responseQuotaBytesMax,
  startedWriteBytesMax,
  waitingWriteShareBytes,
} from './limits.ts';

export interface CapacityLimits {
  // limits.ts describes the first ten.
  readonly requestsInFlightMax: number;
  readonly requestBytesInFlightMax: number;
  readonly readBytesInFlightMax: number;
  readonly pipelineCallsMax: number;
  readonly pipelineBytesMax: number;
  readonly responseQuotaBytesMax: number;
  readonly linkRequestsMax: number;
  readonly linkBytesMax: number;
  readonly startedWriteBytesMax: number;
  readonly waitingWriteShareBytes: number;
  /** Conditional writes that wait for one key on a coordinator. */
  readonly latchWaitersMax: number;
  /** Pending proposals of a replica. They come from writes in progress and failed coordinators. */
  readonly proposalsMax: number;
  /** Keys with an intent on a replica. This exceeds its share of the keys that the coordinators admit. */
  readonly intentsMax: number;
  readonly readRepairsInFlightMax: number;
  /** Keys that read repair has queued for, or is comparing with, one replica. */
  readonly comparedKeysMax: number;
  /** Keys whose last ballot a coordinator caches. Each entry holds a value of at most 1 KiB. */
  readonly cachedBallotsMax: number;
  /** Keys that a coordinator remembers as contended. */
  readonly contendedKeysMax: number;
  /** Ballots that a grantor of advisory leases passes on. Each holds a value of at most 1 KiB. */
  readonly grantorBallotsMax: number;
  /** Keys whose promised ballot a replica remembers individually. */
  readonly promisedBallotsMax: number;
  /** Outcomes of proposals that a replica remembers, in about 10 MiB. */
  readonly cachedOutcomesMax: number;
  /** Exports of one instant that a replica serves at once. Each adds work to its writes. */
  readonly viewsMax: number;
  /** The memory of the earlier records that a replica saves for those exports. */
  readonly savedRecordBytesMax: number;
  /** Concurrent calls of one client. */
  readonly clientCallsMax: number;
  /** Failed retries that a client may make in one burst. */
  readonly retryReserve: number;
}

export const defaultCapacity: CapacityLimits = {
  requestsInFlightMax,
  requestBytesInFlightMax,
  readBytesInFlightMax,
  pipelineCallsMax,
  pipelineBytesMax,
  responseQuotaBytesMax,
  linkRequestsMax,
  linkBytesMax,
  startedWriteBytesMax,
  waitingWriteShareBytes,
  latchWaitersMax: 1_024,
  proposalsMax: 10_000,
  intentsMax: 4 * requestsInFlightMax,
  readRepairsInFlightMax: 256,
  comparedKeysMax: 4_096,
  cachedBallotsMax: 4_096,
  contendedKeysMax: 4_096,
  grantorBallotsMax: 1_024,
  promisedBallotsMax: 32 * 1024,
  cachedOutcomesMax: 32 * 1024,
  viewsMax: 8,
  savedRecordBytesMax: 256 * 1024 * 1024,
  clientCallsMax: 65_536,
  retryReserve: 200,
};

/** The limits of a node's or client's context. */
export function capacityOf(context: {
  readonly capacity?: CapacityLimits | undefined;
}): CapacityLimits {
  return context.capacity ?? defaultCapacity;
}
