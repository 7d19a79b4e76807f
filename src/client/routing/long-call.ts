import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { abortWith } from '../transport/on-abort.ts';
import { pause, restMs } from './backoff.ts';
import type { Connection } from './call-attempt.ts';
import { CallTrace, type TracedCall } from './call-trace.ts';
import type { ClusterLinks } from './cluster-links.ts';
import type { NodeLink } from './node-link.ts';

/** The calls with many answers that a node takes. */
export type Streams = Pick<Connection, 'list' | 'watch'>;

/**
 * A call whose answers come one after the other, for as long as the caller takes them: a list or a watch.
 * It knows how far it has come, so that another node can go on there.
 */
export interface LongCall<Answer, Item> extends TracedCall {
  /** Asks a node for what is missing. */
  ask(node: Streams, signal: AbortSignal): AsyncIterable<Answer>;
  /** What the caller gets of an answer. */
  take(answer: Answer): readonly Item[];
  /** Whether only the caller can end it. Then a node that ends its answers has merely stopped. */
  readonly isEndless: boolean;
  /** A node has failed, and another is asked soon. */
  onFailure?(error: QuorateError): void;
}

/** What a long call needs of the client. */
export interface LongCallSurroundings {
  readonly clock: Clock;
  readonly random: Random;
  readonly links: Pick<ClusterLinks, 'any' | 'problem'>;
}

/**
 * How long a node may wait for a caller that is busy with what it has got. A node cuts off a client that
 * takes nothing for 30 s, and with it all other calls on the connection. So the call lets go before that,
 * and asks again when the caller comes back.
 */
const heldMsMax = 20_000;

/**
 * Makes a long call: through one node for as long as it answers, then through another.
 *
 * @param patienceMs how long to go on while no node answers.
 * @param ending ends it when aborted: an endless call without an error, any other with CANCELLED.
 * @param signals end it too.
 * @throws QuorateError
 */
export async function* follow<Answer, Item>(
  around: LongCallSurroundings,
  call: LongCall<Answer, Item>,
  patienceMs: number,
  ending: AbortController,
  signals: readonly (AbortSignal | undefined)[],
): AsyncGenerator<Item, void> {
  const { signal } = ending;
  const failures = new Failures(around, patienceMs);
  const trace = CallTrace.start(around.clock, call.operation, call.consistency);
  const stopListening = abortWith(ending, signals);
  try {
    while (!signal.aborted) {
      const link = around.links.any(failures.links);
      try {
        const node = streamsOf(link, around.links);
        trace?.setAddress(link?.address);
        const isEnd = yield* throughOne(around.clock, call, node, signal, () => failures.clear());
        if (!isEnd) continue;
        if (!call.isEndless) return;
      } catch (thrown: unknown) {
        if (signal.aborted) break;
        const error = QuorateError.from(thrown);
        trace?.attemptFailed(link?.address, error);
        failures.bear(error);
        call.onFailure?.(error);
      }
      await failures.rest(link, signal);
    }
    if (call.isEndless) return;
    const cause: unknown = signal.reason;
    throw new QuorateError('CANCELLED', { mayHaveApplied: false }, undefined, { cause });
  } catch (error: unknown) {
    trace?.setError(error);
    throw error;
  } finally {
    stopListening();
    trace?.end();
  }
}

/**
 * What one node answers.
 *
 * @returns whether the node has ended its answers; otherwise nobody takes them at the moment.
 */
async function* throughOne<Answer, Item>(
  clock: Clock,
  call: LongCall<Answer, Item>,
  node: Streams,
  signal: AbortSignal,
  onResponse: () => void,
): AsyncGenerator<Item, boolean> {
  const letGo = new AbortController();
  let timer: Timer | undefined;
  const end = () => {
    timer?.cancel();
    letGo.abort();
  };
  signal.addEventListener('abort', end);
  try {
    for await (const answer of call.ask(node, letGo.signal)) {
      onResponse();
      timer = clock.schedule(heldMsMax, end);
      for (const item of call.take(answer)) {
        yield item;
        if (signal.aborted) break;
      }
      timer.cancel();
      if (letGo.signal.aborted) return false;
    }
    return true;
  } finally {
    timer?.cancel();
    signal.removeEventListener('abort', end);
  }
}

/** The nodes that have failed since the last answer, and for how long there has been none. */
class Failures {
  readonly #around: LongCallSurroundings;
  readonly #patienceMs: number;
  #links: readonly NodeLink[] = [];
  #sinceMs: number | undefined;
  #tries = 0;

  constructor(around: LongCallSurroundings, patienceMs: number) {
    this.#around = around;
    this.#patienceMs = patienceMs;
  }

  get links(): readonly NodeLink[] {
    return this.#links;
  }

  clear(): void {
    this.#links = [];
    this.#sinceMs = undefined;
    this.#tries = 0;
  }

  /** Throws the error if no other node can help, or none has for too long. */
  bear(error: QuorateError): void {
    const nowMs = this.#around.clock.monotonicMs();
    this.#sinceMs ??= nowMs;
    // A connection that is closed cancels the calls on it.
    const isOfNode = error.retryable || error.code === 'CANCELLED';
    if (!isOfNode || nowMs - this.#sinceMs >= this.#patienceMs) throw error;
  }

  /** Waits until the next node may be asked. */
  rest(link: NodeLink | undefined, signal: AbortSignal): Promise<void> {
    if (link !== undefined) this.#links = [...this.#links, link];
    return pause(this.#around, restMs(this.#around, this.#tries++), signal);
  }
}

function streamsOf(link: NodeLink | undefined, { problem }: { readonly problem: string }): Streams {
  if (link !== undefined) return link.streams;
  throw new QuorateError('NO_COORDINATOR', { mayHaveApplied: false, reason: problem });
}
