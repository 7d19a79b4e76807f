import { type CapacityLimits, defaultCapacity } from '../../../base/capacity-limits.ts';
import { smallValueBytesMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { TransactionResult } from '../../../model/transaction.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { Pacer, workOfBytes } from '../../../runtime/pacer.ts';
import type { KeyResult } from '../../../wire/codecs/result-codec.ts';
import type { OverloadListener } from '../../status/recent-refusals.ts';
import type { Handlers, HandlersWith, StreamHandler, UnaryHandler } from './engine.ts';

/** Low enough that ordinary concurrency never waits: 512 small requests start per iteration. */
const requestWork = 0.25;
/** The memory of a waiting request, apart from its body. */
const requestBytes = 4 * 1024;
/** The size of a page of an export, which is unknown before it is encoded. */
const pageBytes = 256 * 1024;

/**
 * Spreads bursts of client work over event loop iterations. Converting 1 MiB of JSON can take 100 ms,
 * so a few dozen requests that arrive or complete together would otherwise silence the node's
 * heartbeats for long enough that its peers declare it down.
 */
export class ClientPacer {
  readonly #pacer: Pacer;
  readonly #onOverload: OverloadListener | undefined;
  readonly #capacity: CapacityLimits;
  #waitingBytes = 0;

  constructor(
    clock: Clock,
    onOverload?: OverloadListener,
    capacity: CapacityLimits = defaultCapacity,
  ) {
    this.#capacity = capacity;
    this.#onOverload = onOverload;
    this.#pacer = new Pacer(clock);
  }

  /**
   * Calls `start` to decode and handle a request: at once, except in a burst.
   *
   * @throws QuorateError OVERLOADED
   */
  admit(bodyBytes: number, start: () => void): void {
    const bytes = requestBytes + bodyBytes;
    if (this.#waitingBytes + bytes > this.#capacity.requestBytesInFlightMax) {
      this.#onOverload?.('requests');
      throw QuorateError.overloaded(
        {},
        'Too many requests are waiting: retry, or use another node',
      );
    }
    this.#waitingBytes += bytes;
    const task = () => {
      this.#waitingBytes -= bytes;
      start();
    };
    this.#pacer.run(task, requestWork + workOfBytes(bodyBytes));
  }

  /** Delays large results until it is their turn to be encoded. */
  paceResults(handlers: Handlers): Handlers {
    const paced: HandlersWith<{ isPaced: true }> = {
      get: this.#paceUnary(handlers.get),
      put: this.#paceUnary(handlers.put),
      delete: this.#paceUnary(handlers.delete),
      transact: this.#paceUnary(handlers.transact),
      list: this.#paceStream(handlers.list, ({ entries }) =>
        entries.reduce((sum, { length }) => sum + length, 0),
      ),
      listEntries: this.#paceStream(handlers.listEntries, () => pageBytes),
      exportEntries: this.#paceStream(handlers.exportEntries, () => pageBytes),
    };
    return { ...handlers, ...paced };
  }

  #paceUnary<Request, Result extends KeyResult | TransactionResult>(
    handle: UnaryHandler<Request, Result>,
  ): UnaryHandler<Request, Result> {
    const pace = (result: Result) => {
      const read: KeyResult | TransactionResult = 'current' in result ? result.current : result;
      const bytes = ('record' in read && read.record?.value?.bytes.length) || 0;
      return bytes > smallValueBytesMax ? this.#turn(bytes).then(() => result) : result;
    };
    return (request, context) => Promise.resolve(handle(request, context)).then(pace);
  }

  #paceStream<Request, Response>(
    handle: StreamHandler<Request, Response>,
    bytesOf: (response: Response) => number,
  ): StreamHandler<Request, Response> {
    const turn = (response: Response) => this.#turn(bytesOf(response));
    async function* pace(responses: ReturnType<typeof handle>): AsyncIterable<Response> {
      for await (const response of responses) {
        await turn(response);
        yield response;
      }
    }
    // Calling the handler outside the generator keeps its argument errors synchronous.
    return (request, context) => pace(handle(request, context));
  }

  #turn(bytes: number): Promise<void> {
    return new Promise((resolve) => this.#pacer.run(resolve, requestWork + workOfBytes(bytes)));
  }
}
