import { type Warning, warningsOf } from './warning.ts';

/** The limits of the API server, each with its symptom and remedy. */
const explanations = {
  requests: 'they arrive faster than it can decode them; reduce client concurrency, or add nodes',
  responses:
    'unread responses fill its memory quota; search its log for "clients were cut off", and reduce their concurrency',
  uploads: 'incomplete requests fill its memory quota; look for clients that stall while sending',
  connections:
    'it has reached its connection limit; raise the open file limit, or look for a client that leaks connections',
} as const;

/** A limit at which the API server refuses work before it reaches the engine. */
export type OverloadCause = keyof typeof explanations;

export const overloadCauses = Object.keys(explanations) as readonly OverloadCause[];

/** Reports that the API server has refused `count` calls or connections, by default one. */
export type OverloadListener = (cause: OverloadCause, count?: number) => void;

const windowMs = 10_000;
/** As for errors of the engine, a single refusal is not an outage. */
const refusalsMin = 3;

/** Refusals that happen before a request reaches the engine, in any process. Times are monotonic. */
export class RecentRefusals {
  readonly #timesMs = new Map<OverloadCause, readonly number[]>();

  add(cause: OverloadCause, count: number, nowMs: number): void {
    const added = new Array<number>(Math.min(count, refusalsMin)).fill(nowMs);
    this.#timesMs.set(cause, [...(this.#timesMs.get(cause) ?? []), ...added].slice(-refusalsMin));
  }

  /** One warning per limit that has caused repeated refusals in the last ten seconds. */
  warnings(node: string, nowMs: number): readonly Warning[] {
    const messages = [...this.#timesMs].map(
      ([cause, timesMs]) =>
        timesMs.filter((ms) => nowMs - ms < windowMs).length === refusalsMin &&
        `${node} is overloaded and refuses requests: ${explanations[cause]}`,
    );
    return warningsOf('overload', messages);
  }
}
