/**
 * Keeps stalled streams from locking other clients out. Watches and scans have node-wide limits
 * besides the response quota, and may be read arbitrarily slowly. Whenever one fails as OVERLOADED,
 * the longest-stalled stream under the same limits is therefore ended. Its client receives the reason
 * after the responses that were already sent. Only a stream that is suspended at an unread response can
 * be ended, so a failing stream never preempts itself.
 */
import { ChurnMap } from '../../../base/churn-map.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Handlers, HandlersWith, StreamHandler } from './engine.ts';
import { stalledAfterMs } from './response-quota.ts';

/** Wraps the handlers of watches and scans. */
export function preemptStalled(clock: Clock, handlers: Handlers): Handlers {
  const scans = new StreamGroup(clock);
  const preemptible: HandlersWith<{ isPreemptible: true }> = {
    watch: new StreamGroup(clock).wrap(handlers.watch),
    listEntries: scans.wrap(handlers.listEntries),
    exportEntries: scans.wrap(handlers.exportEntries),
  };
  return { ...handlers, ...preemptible };
}

interface OpenStream {
  readonly responses: AsyncGenerator<unknown, void>;
  /** When the unread response was yielded; infinite while there is none. */
  unreadSinceMs: number;
}

/** The open streams that share a limit. */
class StreamGroup {
  readonly #clock: Clock;
  readonly #open = new ChurnMap<OpenStream, OpenStream>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wrap<Request, Response>(
    handle: StreamHandler<Request, Response>,
  ): StreamHandler<Request, Response> {
    // Calling the handler outside the generator keeps its argument errors synchronous.
    return (request, context) => this.#run(toGenerator(handle(request, context)));
  }

  async *#run<Response>(responses: AsyncGenerator<Response, void>): AsyncIterable<Response> {
    const stream = { responses, unreadSinceMs: Number.POSITIVE_INFINITY };
    this.#open.set(stream, stream);
    let isPreempted = false;
    try {
      for await (const response of responses) {
        stream.unreadSinceMs = this.#clock.monotonicMs();
        yield response;
        stream.unreadSinceMs = Number.POSITIVE_INFINITY;
        isPreempted = !this.#open.has(stream);
      }
    } catch (thrown: unknown) {
      if (QuorateError.from(thrown).code === 'OVERLOADED') await this.#preemptOldest();
      throw thrown;
    } finally {
      this.#open.delete(stream);
    }
    if (isPreempted) throw QuorateError.overloaded({}, preemptedMessage);
  }

  async #preemptOldest(): Promise<void> {
    const untilMs = this.#clock.monotonicMs() - stalledAfterMs;
    let oldest: OpenStream | undefined;
    for (const stream of this.#open.values()) {
      if (stream.unreadSinceMs < (oldest?.unreadSinceMs ?? untilMs)) oldest = stream;
    }
    if (oldest === undefined) return;
    this.#open.delete(oldest);
    await oldest.responses.return();
  }
}

async function* toGenerator<Item>(
  items: Iterable<Item> | AsyncIterable<Item>,
): AsyncGenerator<Item, void> {
  yield* items;
}

const preemptedMessage = `The stream was not read for over ${stalledAfterMs / 1_000} s, and the node needed its capacity for other clients: resume after the last response`;
