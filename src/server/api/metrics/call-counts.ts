import { Latencies } from '../../../base/latencies.ts';
import { QuorateError, type QuorateErrorCode } from '../../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../../model/consistency-level.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { methods } from '../../../wire/methods.ts';
import type { Handlers, StreamHandler, UnaryHandler } from '../request/engine.ts';

/** The calls of one method at one level; those that name no level are together. */
interface LevelCalls {
  readonly level: ConsistencyLevel | undefined;
  /** How long all of them took, the failed ones included. */
  readonly latencies: Latencies;
  readonly failures: Map<QuorateErrorCode, number>;
  /** How many failed through no fault of their callers. */
  failed: number;
}

/** All calls of one method, whichever way they came. */
export interface MethodCalls {
  readonly method: keyof Handlers;
  started: number;
  readonly levels: Map<ConsistencyLevel | undefined, LevelCalls>;
}

/**
 * Counts the calls of clients. It stands in front of the handlers, through which every call passes
 * once, so calls of a pipeline and over HTTP count like single ones. The time is that of the handler:
 * what clients wait for a slow network or in a long queue of their own is not in it.
 */
export class CallCounts {
  readonly #clock: Clock;
  readonly #methods: MethodCalls[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Handlers that do the same and are counted. */
  counted(handlers: Handlers): Handlers {
    const entries = Object.entries(handlers).map(([name, handler]) => {
      const method = name as keyof Handlers;
      const calls: MethodCalls = { method, started: 0, levels: new Map() };
      this.#methods.push(calls);
      return methods[method].responseStream
        ? [name, this.#stream(calls, handler as StreamHandler<unknown, unknown>)]
        : [name, this.#unary(calls, handler as UnaryHandler<unknown, unknown>)];
    });
    return Object.fromEntries(entries) as Handlers;
  }

  get methods(): readonly MethodCalls[] {
    return this.#methods;
  }

  #unary<Request, Response>(
    calls: MethodCalls,
    handle: UnaryHandler<Request, Response>,
  ): UnaryHandler<Request, Response> {
    return (request, context) => {
      const end = this.#start(calls, request);
      try {
        const answer = handle(request, context);
        // The caller gets the same promise: one more in its way would delay each answer.
        if (answer instanceof Promise) answer.then(() => end(), end);
        else end();
        return answer;
      } catch (thrown: unknown) {
        end(thrown);
        throw thrown;
      }
    };
  }

  #stream<Request, Response>(
    calls: MethodCalls,
    handle: StreamHandler<Request, Response>,
  ): StreamHandler<Request, Response> {
    const start = (request: Request) => this.#start(calls, request);
    const counted = async function* (
      request: Request,
      answers: Iterable<Response> | AsyncIterable<Response>,
    ) {
      const end = start(request);
      // Nobody tells a stream that its caller is gone: it is just not asked for more.
      let outcome: unknown = new QuorateError('CANCELLED');
      try {
        yield* answers;
        outcome = undefined;
      } catch (thrown: unknown) {
        outcome = thrown;
        throw thrown;
      } finally {
        end(outcome);
      }
    };
    return (request, context) => {
      try {
        return counted(request, handle(request, context));
      } catch (thrown: unknown) {
        start(request)(thrown);
        throw thrown;
      }
    };
  }

  /** @returns what to call at the end, with the error if there was one. */
  #start(calls: MethodCalls, request: unknown): (thrown?: unknown) => void {
    const startMs = this.#clock.monotonicMs();
    calls.started++;
    const { level } = request as { readonly level?: ConsistencyLevel };
    return (thrown) => {
      const ended = ofLevel(calls, level);
      ended.latencies.add(this.#clock.monotonicMs() - startMs);
      if (thrown === undefined) return;
      const { code, retryable } = QuorateError.from(thrown);
      ended.failures.set(code, (ended.failures.get(code) ?? 0) + 1);
      // What another node or a second try could have answered is not the caller's mistake.
      if (retryable || code === 'INTERNAL') ended.failed++;
    };
  }
}

function ofLevel({ levels }: MethodCalls, level: ConsistencyLevel | undefined): LevelCalls {
  let calls = levels.get(level);
  if (calls === undefined) {
    calls = { level, latencies: new Latencies(), failures: new Map(), failed: 0 };
    levels.set(level, calls);
  }
  return calls;
}
