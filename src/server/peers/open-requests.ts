import type { CapacityLimits } from '../../base/capacity-limits.ts';
import { frameBytesMax } from '../../base/limits.ts';
import { reached } from '../../base/rare-paths.ts';
import { SequenceMap } from '../../base/sequence-map.ts';
import { requestBytes } from '../protocol/message-bytes.ts';
import { type ReplicaReply, type ReplicaRequest, refused } from '../protocol/replica-messages.ts';
import type { LinkRequest } from './codecs/frames.ts';

type OnReply = (reply: ReplicaReply) => void;

interface OpenRequest {
  readonly request: ReplicaRequest;
  readonly bytes: number;
  deadlineMs: number;
  readonly onReply: OnReply;
  /** Callbacks of the requests that were coalesced into this one. */
  coalesced: OnReply[] | undefined;
  isUnderWay: boolean;
}

const notSent = refused('not-sent');

/**
 * The queued and in-flight requests of one link. Each completes exactly once: with its reply, at
 * its deadline, or when the stream breaks. Without a reply, a queued request fails as `not-sent`,
 * while the outcome of an in-flight request is unknown.
 */
export class OpenRequests {
  readonly #capacity: CapacityLimits;
  readonly #open = new SequenceMap<OpenRequest>();
  /** The ids of queued requests, oldest first. */
  #queue: number[] = [];
  #bytes = 0;
  /** The queued `query-clock` request. Later queries share it only until it is sent. */
  #clockQuery: OpenRequest | undefined;

  constructor(capacity: CapacityLimits) {
    this.#capacity = capacity;
  }

  get count(): number {
    return this.#open.size;
  }

  hasCapacity(bytes: number): boolean {
    const { linkRequestsMax, linkBytesMax } = this.#capacity;
    return this.#open.size < linkRequestsMax && this.#bytes + bytes <= linkBytesMax;
  }

  /** Queues a request, or fails it if the link is at capacity. @returns whether it was queued. */
  add(id: number, request: ReplicaRequest, deadlineMs: number, onReply: OnReply): boolean {
    const isClockQuery = request.operation === 'query-clock';
    const queued = this.#clockQuery;
    if (isClockQuery && queued !== undefined && queued.request.epoch === request.epoch) {
      queued.deadlineMs = Math.max(queued.deadlineMs, deadlineMs);
      queued.coalesced ??= [];
      queued.coalesced.push(onReply);
      return true;
    }
    const bytes = requestBytes(request);
    if (!this.hasCapacity(bytes)) {
      reached('limit: peer link is full');
      onReply(notSent);
      return false;
    }
    const open = { request, bytes, deadlineMs, onReply, coalesced: undefined, isUnderWay: false };
    this.#open.set(id, open);
    if (isClockQuery) this.#clockQuery = open;
    this.#bytes += bytes;
    this.#queue.push(id);
    return true;
  }

  /**
   * Dequeues up to one frame of requests, each with its remaining timeout. Expired requests fail as
   * `not-sent`.
   *
   * @returns an empty array once the queue is empty.
   */
  takeFrame(nowMs: number): readonly LinkRequest[] {
    this.#clockQuery = undefined;
    const frame: LinkRequest[] = [];
    const overdue: number[] = [];
    let bytes = 0;
    let taken = 0;
    for (const id of this.#queue) {
      const open = this.#open.get(id);
      if (open !== undefined) {
        const timeoutMs = Math.floor(open.deadlineMs - nowMs);
        if (timeoutMs <= 0) overdue.push(id);
        else {
          if (frame.length > 0 && bytes + open.bytes > frameBytesMax) break;
          bytes += open.bytes;
          open.isUnderWay = true;
          frame.push({ id, timeoutMs, request: open.request });
        }
      }
      taken++;
    }
    this.#queue.splice(0, taken);
    for (const id of overdue) this.end(id, notSent);
    return frame;
  }

  /** Completes a request. Unknown IDs are ignored. */
  end(id: number, reply: ReplicaReply): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    this.#open.delete(id);
    if (this.#clockQuery === open) this.#clockQuery = undefined;
    this.#bytes -= open.bytes;
    open.onReply(reply);
    if (open.coalesced !== undefined) for (const onReply of open.coalesced) onReply(reply);
  }

  /** Fails the requests whose deadline has passed. */
  endOverdue(nowMs: number): void {
    for (const [id, open] of this.#open.entries()) {
      if (open.deadlineMs > nowMs) continue;
      this.end(id, open.isUnderWay ? { outcome: 'unknown', reason: 'timed-out' } : notSent);
    }
  }

  /** Fails all requests after the stream has closed. */
  endAll(): void {
    this.#queue = [];
    for (const [id, { isUnderWay }] of this.#open.entries()) {
      this.end(id, isUnderWay ? { outcome: 'unknown', reason: 'link-broken' } : notSent);
    }
  }
}
