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
  readonly #itemOf: (entry: KeyValue) => Item;
  #request: ListRequest;
  #remaining: number;

  /** @param request a `limit` of 0 means no limit. */
  constructor(request: ListRequest, itemOf: (entry: KeyValue) => Item) {
    this.consistency = levelFromWire(request.consistency);
    this.#itemOf = itemOf;
    this.#request = request;
    this.#remaining = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  }

  async *ask(node: Streams, signal: AbortSignal): AsyncIterable<ListResponse> {
    // The previous stream may have failed just after reaching the limit.
    if (this.#remaining > 0) yield* node.list(this.#request, signal);
  }

  take({ entries }: ListResponse): readonly Item[] {
    const last = entries.at(-1)?.keyForm;
    if (last === undefined) return [];
    this.#remaining -= entries.length;
    const limit = Number.isFinite(this.#remaining) ? this.#remaining : 0;
    const startAfterForm =
      last.$case === 'textKey'
        ? ({ $case: 'startAfter', value: last.value } as const)
        : ({ $case: 'rawStartAfter', value: last.value } as const);
    this.#request = { ...this.#request, startAfterForm, limit };
    return entries.map(this.#itemOf);
  }
}
