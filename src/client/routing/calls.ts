import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Deadlines } from '../../runtime/deadlines.ts';
import type { Random } from '../../runtime/random.ts';
import type { OutgoingRequest } from '../../wire/outgoing-request.ts';
import { Call, type CallSurroundings } from './call.ts';
import type { CallResponse } from './call-attempt.ts';
import { CallTrace } from './call-trace.ts';
import { ClusterLinks, type ClusterLinksComponents } from './cluster-links.ts';
import { follow, type LongCall, type LongCallSurroundings } from './long-call.ts';
import { clientClosed } from './open-work.ts';
import { RecentLatencies } from './recent-latencies.ts';
import { RetryBudget } from './retry-policy.ts';
import { SlowReads } from './slow-reads.ts';

/** How calls are sent. */
export interface CallsInit {
  readonly coordinator: string | undefined;
  readonly clusterId?: string | undefined;
  readonly isPipelining: boolean;
  readonly isHedging: boolean;
}

/** How many calls may be open at once. */
const openMax = 65_536;
/** How many calls are refused at once; the rest wait for the next turn of the event loop. */
const refusedAtOnceMax = 1_000;
const deadlineStepMs = 16;

/** All calls of one client, from the first connection to the end of the last call. */
export class Calls {
  readonly clock: Clock;
  readonly random: Random;
  readonly #links: ClusterLinks;
  readonly #around: CallSurroundings & LongCallSurroundings;
  #open = 0;
  #onEmpty: () => void = () => undefined;
  #onFirstNode: () => void = () => undefined;
  #isClosed = false;
  /** Settles once it is closed. */
  #end: Promise<void> | undefined;
  readonly #closing = new AbortController();
  /** How many calls were refused in this turn, and those to be refused in the next. */
  #refused = 0;
  #refusals: (() => void)[] = [];

  constructor(components: ClusterLinksComponents, init: CallsInit) {
    const { clock, random } = components;
    const { clusterId, coordinator, isPipelining, isHedging } = init;
    this.clock = clock;
    this.random = random;
    const latencies = new RecentLatencies();
    const onUp = () => this.#onUp();
    this.#links = new ClusterLinks(components, { clusterId, coordinator, isPipelining, onUp });
    this.#around = {
      clock,
      random,
      links: this.#links,
      deadlines: new Deadlines(clock, deadlineStepMs, (call) => call.onDeadline()),
      slowReads:
        isHedging && coordinator === undefined ? new SlowReads(clock, latencies) : undefined,
      latencies,
      budget: new RetryBudget(clock.monotonicMs()),
      waiting: new Set(),
      refuse: (reject, error) => this.#refuse(reject, error),
      onOver: () => this.#onOver(),
    };
  }

  /** Waits for a node that takes calls. @throws QuorateError NO_COORDINATOR */
  async connect(timeoutMs: number): Promise<void> {
    await this.#links.start(timeoutMs);
    if (this.#links.isAnyUp) return;
    await new Promise<void>((resolve, reject) => {
      const timer = this.clock.schedule(timeoutMs, () => {
        const reason = this.#links.problem;
        reject(new QuorateError('NO_COORDINATOR', { mayHaveApplied: false, reason }));
      });
      this.#onFirstNode = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  /**
   * Makes a call.
   *
   * @param take takes the result out of the answer.
   * @throws QuorateError
   */
  make<Result>(
    outgoing: OutgoingRequest,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    take: (answer: CallResponse) => Result,
  ): Promise<Result> {
    const trace = CallTrace.start(this.clock, outgoing.kind, outgoing.level);
    const result = new Promise<Result>((resolve, reject) => {
      if (this.#isClosed) return reject(clientClosed());
      if (this.#open >= openMax) return this.#refuse(reject, overloaded());
      const nowMs = this.clock.monotonicMs();
      const deadlineMs = nowMs + timeoutMs;
      const init = { outgoing, deadlineMs, signal, trace, take, resolve, reject };
      const call = new Call(this.#around, init);
      this.#open++;
      call.start(nowMs);
    });
    return trace === undefined ? result : trace.endAfter(result);
  }

  /**
   * Makes a call with many answers. It begins when the first is asked for, and ends when the caller breaks
   * out of the loop, the signal is aborted, or the client is closed.
   *
   * @param patienceMs how long to go on while no node answers.
   * @throws QuorateError
   */
  follow<Answer, Item>(
    call: LongCall<Answer, Item>,
    patienceMs: number,
    signal?: AbortSignal,
  ): AsyncIterableIterator<Item> {
    if (this.#isClosed) throw clientClosed();
    const ending = new AbortController();
    const signals = [this.#closing.signal, signal];
    const items = follow(this.#around, call, patienceMs, ending, signals);
    return {
      next: () => items.next(),
      // The generator itself would wait for the next answer first.
      return: () => {
        ending.abort();
        return items.return();
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  /**
   * Takes no more calls, ends lists and watches, waits for the other open calls, each of which has a
   * deadline, and disconnects.
   */
  close(): Promise<void> {
    this.#end ??= this.#endAll();
    return this.#end;
  }

  async #endAll(): Promise<void> {
    this.#isClosed = true;
    this.#closing.abort(clientClosed());
    if (this.#open > 0) {
      await new Promise<void>((resolve) => {
        this.#onEmpty = resolve;
      });
    }
    this.#links.close();
  }

  #onUp(): void {
    this.#onFirstNode();
    const nowMs = this.clock.monotonicMs();
    for (const call of [...this.#around.waiting]) call.onNode(nowMs);
  }

  /** Refuses at once, except to callers that retry in a tight loop: answers must get through. */
  #refuse(reject: (error: QuorateError) => void, error: QuorateError): void {
    if (++this.#refused <= refusedAtOnceMax) reject(error);
    else this.#refusals.push(() => reject(error));
    if (this.#refused > 1) return;
    this.clock.schedule(0, () => {
      const refusals = this.#refusals;
      this.#refusals = [];
      this.#refused = 0;
      for (const refuse of refusals) refuse();
    });
  }

  #onOver(): void {
    this.#open--;
    if (this.#open === 0) this.#onEmpty();
  }
}

function overloaded(): QuorateError {
  const message = `${openMax} calls of this client are open already: wait for some of them`;
  return QuorateError.overloaded({ inFlight: openMax }, message);
}
