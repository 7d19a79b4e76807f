import { silence, withLastFailure } from '../../base/last-failure.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { abortWith } from '../../runtime/on-abort.ts';
import type { Random } from '../../runtime/random.ts';
import type { Availability } from './availability.ts';
import { CallTrace, type TracedCall } from './call-trace.ts';
import type { ClusterLinks } from './cluster-links.ts';
import type { NodeLink } from './node-link.ts';
import type { Streams } from './stream-pool.ts';

/** A list or watch. It tracks its progress so that it can resume on another node. */
export interface StreamingCall<Response, Item> extends TracedCall {
  /** Opens a stream that resumes from the current progress. */
  ask(node: Streams, signal: AbortSignal): AsyncIterable<Response>;
  /** Records a response's progress and returns the items to yield. */
  take(response: Response): readonly Item[];
  /** Whether only the caller can end the call. If so, a stream that ends is reopened. */
  readonly isEndless: boolean;
  /** Called after a stream fails and before it is retried. */
  onFailure?(error: QuorateError): void;
}

/** Dependencies of a streaming call. */
export interface StreamingCallComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly links: Pick<ClusterLinks, 'any' | 'connectError' | 'stalled'>;
  readonly availability?: Availability;
}

/**
 * How long a consumer may work through buffered items before the event loop gets a turn. A consumer
 * that never awaits I/O would otherwise leave the node's pings unanswered and be disconnected.
 */
const busyMsMax = 250;
/**
 * How long an endless call retries while nodes refuse it as overloaded. A call that has been running waits
 * longer, because the clients of a failed node all arrive at the others at once.
 */
const refusedMsMax = { new: 1_000, running: 30_000 };
/** How long a call waits for a renewed certificate file while the nodes reject new connections. */
const rejectedMsMax = 5_000;

/**
 * Runs a streaming call, failing over to another node whenever the current one fails.
 *
 * @param retryForMs how long to retry while no node responds.
 * @param ending aborting it ends an endless call normally, and any other call with CANCELLED.
 * @param signals further signals that abort `ending`.
 * @throws QuorateError
 */
export async function* follow<Response, Item>(
  context: StreamingCallComponents,
  call: StreamingCall<Response, Item>,
  retryForMs: number,
  ending: AbortController,
  signals: readonly (AbortSignal | undefined)[],
): AsyncGenerator<Item, void> {
  const { signal } = ending;
  const failures = new RetryState(context, retryForMs);
  const trace = CallTrace.start(context.clock, call.operation, call.consistency);
  const stopListening = abortWith(ending, signals);
  try {
    while (!signal.aborted) {
      const link = context.links.any(failures.links);
      const openedAtMs = context.clock.monotonicMs();
      try {
        if (link === undefined) throw context.links.connectError;
        const node = link.streams(() => failures.mayLeave(link));
        trace?.setAddress(link.address);
        yield* streamFromNode(context, call, node, signal, failures);
        if (signal.aborted) break;
        if (!call.isEndless) return;
      } catch (thrown: unknown) {
        if (signal.aborted) break;
        const error = streamError(thrown);
        trace?.attemptFailed(link?.address, error);
        failures.noteTimeout(link, error, openedAtMs);
        failures.throwIfFinal(link, error);
        call.onFailure?.(error);
      }
      await failures.backOff(link, signal);
    }
    if (call.isEndless) return;
    throw withLastFailure(cancelled(signal), failures.problem);
  } catch (error: unknown) {
    trace?.setError(error);
    throw error;
  } finally {
    stopListening();
    trace?.end();
  }
}

/** Closing a connection fails its streams with CANCELLED, although no caller has cancelled them. */
function streamError(thrown: unknown): QuorateError {
  const error = QuorateError.from(thrown);
  if (error.code !== 'CANCELLED') return error;
  return new QuorateError('CONNECTION_FAILED', { reason: 'the connection was closed' });
}

/** Yields the items of one stream at the consumer's pace, until it ends or `signal` is aborted. */
async function* streamFromNode<Response, Item>(
  { availability, clock }: StreamingCallComponents,
  call: StreamingCall<Response, Item>,
  node: Streams,
  signal: AbortSignal,
  failures: RetryState,
): AsyncGenerator<Item, void> {
  const openedAtMs = clock.monotonicMs();
  const noteSuccess = () => availability?.noteStreamSuccess(call.consistency, openedAtMs);
  let busyMs = 0;
  for await (const response of call.ask(node, signal)) {
    failures.clear();
    noteSuccess();
    for (const item of call.take(response)) {
      const yieldedAtMs = clock.monotonicMs();
      yield item;
      busyMs += clock.monotonicMs() - yieldedAtMs;
      if (busyMs >= busyMsMax && !signal.aborted) {
        busyMs = 0;
        await sleep(clock, 0);
      }
      if (signal.aborted) return;
    }
    failures.waitingSinceMs = clock.monotonicMs();
  }
  // An empty list has no response.
  if (!call.isEndless && !signal.aborted) noteSuccess();
}

/** Retry state since the last response: the failed links and the duration of the outage. */
class RetryState {
  readonly #context: StreamingCallComponents;
  readonly #retryForMs: number;
  #links: readonly NodeLink[] = [];
  /** The addresses that the call has left because they seemed frozen. */
  readonly #left = new Set<string>();
  #sinceMs: number | undefined;
  #lastError: QuorateError | undefined;
  /** When the wait for the next response began; `undefined` while the consumer is working. */
  waitingSinceMs: number | undefined;
  #tries = 0;
  #refusals: { readonly sinceMs: number; readonly links: Set<NodeLink> } | undefined;
  #refusedMsMax = refusedMsMax.new;

  constructor(context: StreamingCallComponents, retryForMs: number) {
    this.#context = context;
    this.#retryForMs = retryForMs;
    this.waitingSinceMs = context.clock.monotonicMs();
  }

  /** Why the call makes no progress, if that is known. */
  get problem(): QuorateError | undefined {
    const nowMs = this.#context.clock.monotonicMs();
    return this.#lastError ?? silence(nowMs - (this.waitingSinceMs ?? nowMs));
  }

  get links(): readonly NodeLink[] {
    return this.#links;
  }

  clear(): void {
    this.#links = [];
    this.#left.clear();
    this.#lastError = undefined;
    this.waitingSinceMs = undefined;
    this.#sinceMs = undefined;
    this.#tries = 0;
    this.#refusals = undefined;
    this.#refusedMsMax = refusedMsMax.running;
  }

  /**
   * Whether the stream should fail over if its node is frozen, that is, responds not even to probes.
   * Between two responses, a call leaves each address only once. If it comes back, the other nodes were
   * no faster, so it waits.
   */
  mayLeave({ address }: NodeLink): boolean {
    return !this.#left.has(address);
  }

  /** Makes later calls avoid a node that timed out waiting for its peers. */
  noteTimeout(link: NodeLink | undefined, error: QuorateError, openedAtMs: number): void {
    if (link === undefined || error.code !== 'READ_TIMEOUT') return;
    const { clock, links } = this.#context;
    links.stalled.noteFailure(link.name, openedAtMs, clock.monotonicMs());
  }

  /** Rethrows the error if it is not retryable or the retry period has run out. */
  throwIfFinal(link: NodeLink | undefined, error: QuorateError): void {
    this.#lastError = error;
    // The stream could have waited for its node, so leaving must not shorten the retry period.
    if (error.details['isFrozen'] && link !== undefined) return void this.#left.add(link.address);
    const nowMs = this.#context.clock.monotonicMs();
    this.#sinceMs ??= nowMs;
    const mayBeRenewed = link === undefined && nowMs - this.#sinceMs < rejectedMsMax;
    const isRetryable = error.retryable || mayBeRenewed;
    if (!isRetryable || nowMs - this.#sinceMs >= this.#retryForMs) throw error;
    const isEndless = this.#retryForMs === Number.POSITIVE_INFINITY;
    if (!isEndless || error.code !== 'OVERLOADED' || link === undefined) return;
    this.#refusals ??= { sinceMs: nowMs, links: new Set() };
    const { sinceMs, links } = this.#refusals;
    // A node is asked a second time only after all others have been tried.
    if (links.has(link) && nowMs - sinceMs >= this.#refusedMsMax) throw error;
    links.add(link);
  }

  /** Marks the link as failed and waits before the next attempt. */
  backOff(link: NodeLink | undefined, signal: AbortSignal): Promise<void> {
    if (link !== undefined) this.#links = [...this.#links, link];
    return pause(this.#context, jitteredBackoffMs(this.#context, this.#tries++), signal);
  }
}
