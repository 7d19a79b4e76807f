/**
 * Keeps clients from exhausting a node's memory by sending requests without reading the responses.
 *
 * A timeout cannot tell a slow consumer from a stalled one: clients buffer megabytes, so a consumer
 * that works steadily can read nothing from its connection for hours.
 *
 * Invariant: time alone never ends a call. Calls are cut off only to free memory, longest stalled
 * first. See docs/adr/0013-response-memory-quota.md.
 */

import type { Http2Stream } from 'node:http2';
import type { Execution } from '../../../base/execution.ts';
import { responseQuotaBytesMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { reached } from '../../../base/rare-paths.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';
import type { OverloadListener } from '../../status/recent-refusals.ts';
import { closedConnection } from './socket-connection.ts';

/** The recipient of a response. */
export interface Client {
  readonly connection: ClientConnection;
  /** The stream to reset when the call is cut off. Without it, the connection is closed. */
  readonly http2Stream?: Http2Stream | undefined;
}

/** Responses up to this size are admitted while any quota is free. */
const smallBytesMax = 64 * 1024;
const freeFactor = 8;
/** A larger page is admitted as if it had this size, or it might never be admitted. */
const admittedPageBytesMax = 1024 * 1024;
/** A call whose response has been unread for this long counts as stalled. */
export const stalledAfterMs = 30_000;
/** The share of the quota that stalled calls may hold. The rest admits a response of any size. */
const stalledShareMax = 0.5;
/** While the quota is exhausted, a call may be cut off after this long. */
const stallMsMin = 2_000;
const stallCheckMs = 1_000;

/** Per-call memory overhead until the response is sent. */
const callBytes = 8 * 1024;

/** The memory from which a stream's handler produces its messages. Streams may share it. */
export class Retained {
  readonly bytes: number;
  holders = 0;

  constructor(bytes: number) {
    this.bytes = bytes;
  }
}

/** The unsent responses of one call: a node in a circular list, longest stalled first. */
export class Delivery {
  readonly client: Client;
  bytes = 0;
  retained: Retained | undefined;
  sinceMs = 0;
  isOver = false;
  before: Delivery = this;
  after: Delivery = this;

  constructor(client: Client) {
    this.client = client;
  }
}

export interface ResponseQuotaOptions {
  readonly bytesMax?: number;
  readonly onOverload?: OverloadListener;
  /**
   * Ends the calls of these clients, whose quota is already released, and discards their unsent
   * responses. It may run inside another call, so it must send no status and run no callback of a call.
   */
  readonly cutOff: (clients: readonly Client[]) => void;
}

/**
 * Limits the memory held by unsent responses over all protocols. A list or scan is also charged for
 * its current page, which is several times the size of its unsent message.
 *
 * A large response is admitted only if eight times its size is free. Large responses are therefore
 * rejected well before the quota runs out, and small ones are unaffected. Network switches share
 * buffers in the same way: Choudhury and Hahne, "Dynamic queue length thresholds", 1998.
 */
export class ResponseQuota {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #cutOff: ResponseQuotaOptions['cutOff'];
  readonly #onOverload: OverloadListener | undefined;
  /** The list is empty when the sentinel points to itself. */
  readonly #sentinel = new Delivery({ connection: closedConnection });
  #bytes = 0;
  #refused = 0;
  #stallTimer: Timer | undefined;

  constructor(
    clock: Clock,
    { bytesMax = responseQuotaBytesMax, cutOff, onOverload }: ResponseQuotaOptions,
  ) {
    this.#onOverload = onOverload;
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#cutOff = cutOff;
  }

  /** Quota in use. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Number of calls rejected so far. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Checks the quota before a handler runs, so that a rejected call allocates no response.
   *
   * This may cut off a stalled call. That is never the caller, which has no response yet, but the two
   * may share a connection: the caller then learns of the close in a later turn, as of any disconnect.
   *
   * @throws QuorateError OVERLOADED
   */
  requireCapacity(): void {
    if (this.hasCapacityFor(0)) return;
    this.#evictOldest();
    if (!this.hasCapacityFor(0)) throw this.#reject();
  }

  /**
   * Checks the quota once the response size is known. Reads in progress have a separate limit.
   *
   * @param execution the writes of the call. A call that has changed something is never refused.
   * @throws QuorateError OVERLOADED
   */
  requireCapacityFor(bytes: number, execution?: Execution): void {
    if (execution?.mayHaveApplied) return;
    if (bytes > smallBytesMax && !this.hasCapacityFor(bytes)) throw this.#reject();
  }

  hasCapacityFor(bytes: number): boolean {
    const freeBytes = this.#bytesMax - this.#bytes;
    return bytes <= smallBytesMax ? freeBytes > 0 : freeBytes >= bytes * freeFactor;
  }

  /** Charges a value that has been read but is no response yet, so no client stalls it. A negative size releases it. */
  chargePending(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Charges a response that is about to be written. */
  add(delivery: Delivery, bytes: number): void {
    if (delivery.isOver) return;
    const added = delivery.bytes === 0 ? bytes + callBytes : bytes;
    if (delivery.bytes === 0) this.#append(delivery);
    delivery.bytes += added;
    this.#bytes += added;
    this.#scheduleStallCheck();
  }

  /**
   * Charges the page that a stream retains, in place of its previous page. A shared page counts once.
   *
   * @throws QuorateError OVERLOADED, only for a stream's first page.
   */
  retain(delivery: Delivery, page: Retained): void {
    if (delivery.isOver) return;
    if (delivery.retained === undefined && page.holders === 0) {
      this.requireCapacityFor(Math.min(page.bytes, admittedPageBytesMax));
    }
    this.#releasePage(delivery);
    delivery.retained = page;
    if (page.holders++ === 0) this.#bytes += page.bytes;
  }

  /** Releases bytes that were sent and records the progress. */
  taken(delivery: Delivery, bytes: number): void {
    const left = delivery.bytes - callBytes - bytes;
    this.#remove(delivery);
    if (left > 0) this.add(delivery, left);
  }

  /** Releases everything after the call has completed or the client has disconnected. */
  close(delivery: Delivery): void {
    this.#remove(delivery);
    this.#releasePage(delivery);
    delivery.isOver = true;
  }

  #releasePage(delivery: Delivery): void {
    const { retained } = delivery;
    delivery.retained = undefined;
    if (retained !== undefined && --retained.holders === 0) this.#bytes -= retained.bytes;
  }

  #reject(): QuorateError {
    reached('limit: response quota refuses a call');
    this.#refused++;
    this.#onOverload?.('responses');
    return QuorateError.overloaded({}, exhaustedMessage);
  }

  #remove(delivery: Delivery): void {
    this.#bytes -= delivery.bytes;
    delivery.bytes = 0;
    delivery.before.after = delivery.after;
    delivery.after.before = delivery.before;
    delivery.before = delivery;
    delivery.after = delivery;
  }

  #append(delivery: Delivery): void {
    const last = this.#sentinel.before;
    delivery.sinceMs = this.#clock.monotonicMs();
    delivery.before = last;
    delivery.after = this.#sentinel;
    last.after = delivery;
    this.#sentinel.before = delivery;
  }

  #scheduleStallCheck(): void {
    this.#stallTimer ??= this.#clock.schedule(stallCheckMs, () => {
      this.#stallTimer = undefined;
      this.#limitStalled();
      // Open streams add to an exhausted quota without asking for capacity.
      while (!this.hasCapacityFor(0) && this.#evictOldest());
      if (this.#sentinel.after !== this.#sentinel) this.#scheduleStallCheck();
    });
  }

  /** Cuts off the longest-stalled call if it has stalled for at least `stallMsMin`. */
  #evictOldest(): boolean {
    const { after: oldest } = this.#sentinel;
    if (oldest === this.#sentinel) return false;
    if (this.#clock.monotonicMs() - oldest.sinceMs < stallMsMin) return false;
    this.close(oldest);
    this.#cutOff([oldest.client]);
    return true;
  }

  /** Cuts off stalled calls until the rest fit their share of the quota. */
  #limitStalled(): void {
    const untilMs = this.#clock.monotonicMs() - stalledAfterMs;
    let stalledBytes = 0;
    for (let each = this.#sentinel.after; each !== this.#sentinel; each = each.after) {
      if (each.sinceMs > untilMs) break;
      stalledBytes += shareOf(each);
    }
    const clients: Client[] = [];
    while (stalledBytes > this.#bytesMax * stalledShareMax) {
      const { after: oldest } = this.#sentinel;
      stalledBytes -= shareOf(oldest);
      clients.push(oldest.client);
      // Release the quota now: a connection that is already gone reports no further close.
      this.close(oldest);
    }
    if (clients.length > 0) this.#cutOff(clients);
  }
}

/** A call's unsent responses and its share of the page that it retains. */
function shareOf({ bytes, retained }: Delivery): number {
  return bytes + (retained === undefined ? 0 : retained.bytes / retained.holders);
}

const exhaustedMessage =
  'Unread responses have exhausted the response memory quota: retry, or use another node';
