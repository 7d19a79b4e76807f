import type {
  KeyValue,
  ListRequest,
  ListResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import { levelFromWire } from '../../wire/level-proto.ts';
import type { LongCall, Streams } from '../routing/long-call.ts';

/** A list, and how far it has come. */
export class ListCall<Item> implements LongCall<ListResponse, Item> {
  readonly operation = 'list';
  readonly consistency: ConsistencyLevel;
  readonly isEndless = false;
  readonly #itemOf: (entry: KeyValue) => Item;
  #request: ListRequest;
  /** How many keys are still wanted. */
  #left: number;

  /** @param request with a limit of 0 for all keys, as the contract has it. */
  constructor(request: ListRequest, itemOf: (entry: KeyValue) => Item) {
    this.consistency = levelFromWire(request.consistency);
    this.#itemOf = itemOf;
    this.#request = request;
    this.#left = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  }

  async *ask(node: Streams, signal: AbortSignal): AsyncIterable<ListResponse> {
    // It may have been lost after its last key.
    if (this.#left > 0) yield* node.list(this.#request, signal);
  }

  take({ entries }: ListResponse): readonly Item[] {
    const last = entries.at(-1)?.keyForm;
    if (last === undefined) return [];
    this.#left -= entries.length;
    const limit = Number.isFinite(this.#left) ? this.#left : 0;
    const startAfterForm =
      last.$case === 'textKey'
        ? ({ $case: 'startAfter', value: last.value } as const)
        : ({ $case: 'rawStartAfter', value: last.value } as const);
    this.#request = { ...this.#request, startAfterForm, limit };
    return entries.map(this.#itemOf);
  }
}
