import type { NodeHealth } from '../../model/node-health.ts';
import type { Token } from '../../model/partitioner.ts';
import { TokenSet } from '../../model/token-set.ts';
import type { GcScanContext } from './gc-scan.ts';

type GcHealth = Pick<NodeHealth, 'gcOverdueMs' | 'gcProblem'>;

interface DueToken {
  readonly token: Token;
  /** Monotonic. */
  readonly sinceMs: number;
  /** The token's GC threshold at that time. */
  readonly threshold: bigint;
  /** Why the last round that this node led did not raise the threshold. */
  roundProblem?: string | undefined;
}

/** Long enough for a node to restart and catch up. */
const graceMsMax = 10 * 60 * 1_000;
/** Without a known cause, allows for the leader's scan interval and a long copy step. */
const unexplainedGraces = 3;
/** Every heartbeat reads the report, and finding the cause scans hints and leases. */
const cacheMs = 1_000;

/**
 * Reports tokens that have collectable records but whose GC threshold does not rise. Every replica
 * does this for its own tokens, because their leader may be the node that is down.
 */
export class OverdueGc {
  readonly #context: GcScanContext;
  readonly #problemOf: (tokens: TokenSet) => string | undefined;
  #due: readonly DueToken[] = [];
  #cached = { untilMs: 0, health: {} as GcHealth };

  /** @param problemOf why a round cannot start for some tokens, as far as this node knows. */
  constructor(context: GcScanContext, problemOf: (tokens: TokenSet) => string | undefined) {
    this.#context = context;
    this.#problemOf = problemOf;
  }

  /** Records the result of a scan. */
  noteDue(tokens: TokenSet): void {
    const { clock, gcThresholds } = this.#context;
    const earlier = new Map(this.#waiting().map((due) => [due.token, due]));
    const sinceMs = clock.monotonicMs();
    this.#due = tokens
      .tokens()
      .map(
        (token) =>
          earlier.get(token) ?? { token, sinceMs, threshold: gcThresholds.gcThresholdOf(token) },
      );
  }

  /** Records the result of a round that this node led. */
  noteRound(tokens: TokenSet, problem: string | undefined): void {
    for (const due of this.#due) if (tokens.has(due.token)) due.roundProblem = problem;
  }

  /** Empty unless GC is overdue. */
  report(): GcHealth {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs >= this.#cached.untilMs)
      this.#cached = { untilMs: nowMs + cacheMs, health: this.#healthAt(nowMs) };
    return this.#cached.health;
  }

  #healthAt(nowMs: number): GcHealth {
    const graceMs = Math.min(graceMsMax, this.#context.tombstoneAgeMs);
    const overdue = this.#waiting().filter(({ sinceMs }) => nowMs - sinceMs >= graceMs);
    const [first] = overdue;
    if (first === undefined) return {};
    const gcProblem =
      this.#problemOf(TokenSet.of(overdue.map(({ token }) => token))) ??
      overdue.find(({ roundProblem }) => roundProblem)?.roundProblem;
    const gcOverdueMs = Math.round(nowMs - Math.min(...overdue.map(({ sinceMs }) => sinceMs)));
    if (gcProblem !== undefined) return { gcOverdueMs, gcProblem };
    if (gcOverdueMs < unexplainedGraces * graceMs) return {};
    const [leader] = this.#context.ring.current.preferenceList(first.token);
    const advice = 'check the other warnings and its log, and use one --tombstone-age on all nodes';
    return { gcOverdueMs, gcProblem: `${leader} has not completed a round; ${advice}` };
  }

  #waiting(): readonly DueToken[] {
    const { gcThresholds, node, ring } = this.#context;
    return this.#due.filter(
      ({ token, threshold }) =>
        gcThresholds.gcThresholdOf(token) === threshold && ring.current.holds(node, token),
    );
  }
}
