import type {
  KeyValue,
  ListRequest,
  ListResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import { levelFromWire } from '../../wire/level-proto.ts';
import type { Streams } from '../routing/stream-pool.ts';
import type { StreamingCall } from '../routing/streaming-call.ts';

/** A resumable list. Tracks the last key and the remaining limit across nodes. */
export class ListCall<Item> implements StreamingCall<ListResponse, Item> {
  readonly operation = 'list';
  readonly consistency: ConsistencyLevel;
  readonly isEndless = false;
  readonly #itemOf: (entry: KeyValue) => Item | undefined;
  #request: ListRequest;
  #remaining: number;
  /** Whether the node has counted an omitted entry towards the limit of the current stream. */
  #hasOmitted = false;
  /** Most lists fit in one page, and a stream would cost more than their keys. */
  #needsStream = false;

  /**
   * @param request a `limit` of 0 means no limit.
   * @param itemOf returns `undefined` to omit an entry, which then does not count towards the limit.
   */
  constructor(request: ListRequest, itemOf: (entry: KeyValue) => Item | undefined) {
    this.consistency = levelFromWire(request.consistency);
    this.#itemOf = itemOf;
    this.#request = request;
    this.#remaining = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  }

  async *ask(node: Streams, signal: AbortSignal): AsyncIterable<ListResponse> {
    // The previous stream may have failed just after reaching the limit.
    while (this.#remaining > 0) {
      this.#hasOmitted = false;
      const limit = Number.isFinite(this.#remaining) ? this.#remaining : 0;
      const request = { ...this.#request, limit };
      const page = this.#needsStream ? undefined : await node.listPage?.(request, signal);
      if (page === undefined) yield* node.list(request, signal);
      else {
        this.#needsStream = page.hasMore;
        yield page;
        if (page.hasMore) continue;
      }
      if (limit === 0 || !this.#hasOmitted) return;
    }
  }

  take({ entries }: ListResponse): readonly Item[] {
    const last = entries.at(-1)?.keyForm;
    if (last === undefined) return [];
    const startAfterForm =
      last.$case === 'textKey'
        ? ({ $case: 'startAfter', value: last.value } as const)
        : ({ $case: 'rawStartAfter', value: last.value } as const);
    this.#request = { ...this.#request, startAfterForm };
    const items = entries.map(this.#itemOf).filter((item) => item !== undefined);
    this.#remaining -= items.length;
    this.#hasOmitted ||= items.length < entries.length;
    return items;
  }
}
