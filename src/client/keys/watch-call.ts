import type {
  KeyValue,
  WatchRequest,
  WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import type { QuorateError } from '../../base/quorate-error.ts';
import type { LongCall, Streams } from '../routing/long-call.ts';

/** What a watch tells between the changes. */
export type Turning = { readonly type: 'current' } | { readonly type: 'restart' };

/**
 * A watch, and how far it has come. A position counts only from the moment when all that was there has been
 * told: a watch that is lost before begins anew, and says so if it has told anything.
 */
export class WatchCall<Item> implements LongCall<WatchResponse, Item | Turning> {
  readonly operation = 'watch';
  readonly consistency = undefined;
  readonly isEndless = true;
  readonly #itemOf: (change: KeyValue) => Item;
  readonly #keys: WatchRequest['keys'];
  readonly #onProblem: (problem: QuorateError | undefined) => void;
  #includeCurrent: boolean;
  #position: Buffer = noPosition;
  #isCurrent = false;
  /** Whether it has told anything since it last began. */
  #hasTold = false;
  /** Whether what was told has to be forgotten. */
  #isAnew = false;

  /** @param onProblem told why changes do not arrive now; `undefined` once they do again. */
  constructor(
    { keys, includeCurrent }: Pick<WatchRequest, 'keys' | 'includeCurrent'>,
    itemOf: (change: KeyValue) => Item,
    onProblem: (problem: QuorateError | undefined) => void = () => undefined,
  ) {
    this.#itemOf = itemOf;
    this.#keys = keys;
    this.#includeCurrent = includeCurrent;
    this.#onProblem = onProblem;
  }

  ask(node: Streams, signal: AbortSignal): AsyncIterable<WatchResponse> {
    if (this.#position.length === 0 && this.#hasTold) {
      this.#isAnew = true;
      this.#includeCurrent = true;
    }
    const includeCurrent = this.#includeCurrent && this.#position.length === 0;
    return node.watch({ keys: this.#keys, includeCurrent, position: this.#position }, signal);
  }

  take({ changes, position, isCurrent, restart }: WatchResponse): readonly (Item | Turning)[] {
    const news: (Item | Turning)[] = [];
    if (restart || this.#isAnew) {
      news.push({ type: 'restart' });
      this.#isAnew = false;
      this.#isCurrent = false;
      this.#position = noPosition;
    }
    news.push(...changes.map(this.#itemOf));
    if (isCurrent && !this.#isCurrent) {
      news.push({ type: 'current' });
      this.#isCurrent = true;
    }
    if (isCurrent) this.#onProblem(undefined);
    if (this.#isCurrent) this.#position = position;
    this.#hasTold ||= news.length > 0;
    return news;
  }

  onFailure(error: QuorateError): void {
    this.#onProblem(error);
  }
}

const noPosition = Buffer.alloc(0);
