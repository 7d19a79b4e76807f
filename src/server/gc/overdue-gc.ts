import type { NodeHealth } from '../../model/node-health.ts';
import type { Token } from '../../model/partitioner.ts';
import { TokenSet } from '../../model/token-set.ts';
import { BacklogTrend } from './backlog-trend.ts';
import type { GcScanContext } from './gc-scan.ts';
import type { ScanProgress } from './scan-progress.ts';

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
 * does this for its own tokens, because their leader may be the node that is down. It also reports
 * a scan that cannot keep up with the writes, whether or not thresholds rise.
 *
 * A token is due once a local scan finds records that are old enough to collect. It is overdue if its GC
 * threshold, which must rise before they can be removed, is still unchanged after a grace period. A GC round,
 * led by the token's first replica, raises the threshold.
 */
export class OverdueGc {
  readonly #context: GcScanContext;
  readonly #problemOf: (tokens: TokenSet) => string | undefined;
  #due: readonly DueToken[] = [];
  /** The scan in progress. */
  #scan: ScanProgress | undefined;
  /** Monotonic. Kept from one scan to the next, until that one has shown its own pace. */
  #behindSinceMs: number | undefined;
  readonly #trend = new BacklogTrend();
  #cached = { untilMs: 0, health: {} as GcHealth };

  /** @param problemOf why a round cannot start for some tokens, as far as this node knows. */
  constructor(context: GcScanContext, problemOf: (tokens: TokenSet) => string | undefined) {
    this.#context = context;
    this.#problemOf = problemOf;
  }

  /** Records the start of a scan. */
  noteScan(scan: ScanProgress): void {
    this.#scan = scan;
  }

  /** Records the result of a scan. */
  noteDue(tokens: TokenSet): void {
    if (this.#scan !== undefined) this.#trend.add(this.#scan, this.#context.storage.entryCount());
    this.#checkPace();
    this.#scan = undefined;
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

  /** Whether rounds are overdue. */
  get isBlocked(): boolean {
    return this.#overdueAt(this.#context.clock.monotonicMs()).length > 0;
  }

  /** Empty unless GC is overdue. */
  report(): GcHealth {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs >= this.#cached.untilMs) {
      const health = this.#roundHealthAt(nowMs) ?? this.#scanHealthAt(nowMs) ?? {};
      this.#cached = { untilMs: nowMs + cacheMs, health };
    }
    return this.#cached.health;
  }

  #scanHealthAt(nowMs: number): GcHealth | undefined {
    if (this.#scan?.isSlow) this.#checkPace();
    if (this.#behindSinceMs === undefined) return undefined;
    const gcProblem = `${this.#context.node} removes them more slowly than new keys are written; write fewer new keys, add nodes, or give it a faster disk or more CPU`;
    return { gcOverdueMs: Math.round(nowMs - this.#behindSinceMs), gcProblem };
  }

  #checkPace(): void {
    if (this.#scan?.isBehind || this.#trend.isGrowing) this.#behindSinceMs ??= this.#scan?.beganMs;
    else this.#behindSinceMs = undefined;
  }

  #roundHealthAt(nowMs: number): GcHealth | undefined {
    const overdue = this.#overdueAt(nowMs);
    const [first] = overdue;
    if (first === undefined) return undefined;
    const gcProblem =
      this.#problemOf(TokenSet.of(overdue.map(({ token }) => token))) ??
      overdue.find(({ roundProblem }) => roundProblem)?.roundProblem;
    const gcOverdueMs = Math.round(nowMs - Math.min(...overdue.map(({ sinceMs }) => sinceMs)));
    if (gcProblem !== undefined) return { gcOverdueMs, gcProblem };
    const isScanLate = this.#behindSinceMs !== undefined;
    if (isScanLate || gcOverdueMs < unexplainedGraces * this.#graceMs) return undefined;
    const [leader] = this.#context.ring.current.preferenceList(first.token);
    const advice = 'check the other warnings and its log, and use one --tombstone-age on all nodes';
    return { gcOverdueMs, gcProblem: `${leader} has not completed a round; ${advice}` };
  }

  get #graceMs(): number {
    return Math.min(graceMsMax, this.#context.tombstoneAgeMs);
  }

  #overdueAt(nowMs: number): readonly DueToken[] {
    return this.#waiting().filter(({ sinceMs }) => nowMs - sinceMs >= this.#graceMs);
  }

  #waiting(): readonly DueToken[] {
    const { gcThresholds, node, ring } = this.#context;
    return this.#due.filter(
      ({ token, threshold }) =>
        gcThresholds.gcThresholdOf(token) === threshold && ring.current.holds(node, token),
    );
  }
}
