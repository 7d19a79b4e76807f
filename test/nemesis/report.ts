import { formatTable } from '../../src/cli/framework/table.ts';
import type { BankCounts } from './bank.ts';
import { type CallerCounts, formatCallerCounts, unreachedOperationsIn } from './caller-counts.ts';
import type { TimedCall } from './load.ts';

/** Outcome counts and latencies for a group of calls. */
export interface Row {
  readonly calls: number;
  /** Calls that succeeded, possibly after a retry. */
  readonly ok: number;
  /** Writes that may have been applied. They do not count as successes. */
  readonly uncertain: number;
  readonly failed: number;
  readonly successPercent: number;
  /** Latency of successful calls, measured from their scheduled time. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** The time span of a fault, an operator action or the warm-up. */
export interface Phase {
  readonly kind: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly cause: Cause;
}

/** The reason for a phase. No call may fail during an `operator` phase. */
export type Cause = 'fault' | 'operator' | 'start';

/** Runs an action and records its time span. `subject` describes its target in the log. */
export type RecordPhase = <Result>(
  kind: string,
  cause: Cause,
  run: () => Promise<Result>,
  subject?: string,
) => Promise<Result>;

export interface Report {
  readonly seed: number;
  /** Offered calls per second. */
  readonly rate: number;
  readonly seconds: number;
  readonly membership: 'static' | 'zookeeper';
  /** How often each scheduled fault took effect. */
  readonly faults: Readonly<Record<string, number>>;
  /** How often each scheduled procedure completed. */
  readonly procedures: Readonly<Record<string, number>>;
  /** Procedures that failed, stalled or gave a wrong result. */
  readonly procedureFailures: readonly string[];
  /** The calls of the outcome load. */
  readonly callers: CallerCounts;
  /** Races to create a key in which at least two nodes gave a definite answer. */
  readonly races: number;
  readonly bank: BankCounts;
  /** Calls at QUORUM by kind of phase; `healthy` covers the rest of the time. */
  readonly rows: Readonly<Record<string, Row>>;
  /** Calls at QUORUM during a fault, including those in flight when it started. */
  readonly whileFaulty: Row;
  /** Calls at QUORUM during rolling restarts and procedures, while no node is faulty. */
  readonly whileOperated: Row;
  readonly atOtherLevels: Row;
  /** Counts of unsuccessful calls at QUORUM, by error. */
  readonly losses: Readonly<Record<string, number>>;
  readonly all: Row;
  /** The repair backlog at the end of the run. */
  readonly owed: readonly string[];
  /** Keys whose replicas had not converged at the end. */
  readonly differing: readonly string[];
  readonly unread: readonly string[];
  readonly violations: readonly string[];
}

/** The assumed duration of a call with no end time. */
const openMsOfUncertain = 2_000;
const sentencesShown = 20;

/**
 * Groups calls by phase. Of several overlapping phases, a call counts toward a fault if there is
 * one, and otherwise toward the phase that ended first.
 */
export function rowsOf(calls: readonly TimedCall[], phases: readonly Phase[]) {
  const atQuorum = calls.filter(({ level }) => level === 'QUORUM');
  const byKind = new Map<string, TimedCall[]>([['healthy', []]]);
  for (const { kind } of phases) byKind.set(kind, []);
  const byCause: Record<Cause, TimedCall[]> = { fault: [], operator: [], start: [] };
  const ranked = phases.toSorted(
    (left, right) => Number(right.cause === 'fault') - Number(left.cause === 'fault'),
  );
  for (const call of atQuorum) {
    const endMs = call.endMs ?? call.startMs + openMsOfUncertain;
    const phase = ranked.find((one) => one.startMs <= endMs && call.dueMs <= one.endMs);
    byKind.get(phase?.kind ?? 'healthy')?.push(call);
    if (phase !== undefined) byCause[phase.cause].push(call);
  }
  const losses: Record<string, number> = {};
  for (const { outcome, kind, errors } of atQuorum) {
    if (outcome === 'ok') continue;
    const why = `${outcome} ${kind}: ${errors.join(', then ')}`;
    losses[why] = (losses[why] ?? 0) + 1;
  }
  return {
    rows: Object.fromEntries([...byKind].map(([kind, ofKind]) => [kind, rowOf(ofKind)])),
    whileFaulty: rowOf(byCause.fault),
    whileOperated: rowOf(byCause.operator),
    losses,
    atOtherLevels: rowOf(calls.filter(({ level }) => level !== 'QUORUM')),
    all: rowOf(calls),
  };
}

function rowOf(calls: readonly TimedCall[]): Row {
  const count = (outcome: TimedCall['outcome']) =>
    calls.filter((call) => call.outcome === outcome).length;
  const ok = calls.filter(({ outcome }) => outcome === 'ok');
  const latencies = Float64Array.from(ok, ({ dueMs, endMs = dueMs }) => endMs - dueMs).sort();
  const at = (part: number) => rounded(latencies[Math.floor((latencies.length - 1) * part)] ?? 0);
  return {
    calls: calls.length,
    ok: ok.length,
    uncertain: count('uncertain'),
    failed: count('failed'),
    successPercent: calls.length === 0 ? 100 : (ok.length * 100) / calls.length,
    p50Ms: at(0.5),
    p99Ms: at(0.99),
    maxMs: at(1),
  };
}

function rounded(ms: number): number {
  return Math.round(ms * 10) / 10;
}

/** What a run must achieve besides keeping the guarantees. */
export interface Targets {
  readonly successPercentMin: number;
  /** Whether the run was long enough for every scheduled procedure and fault. */
  readonly needsEveryProcedure: boolean;
}

/** One message for each reason that the run failed. */
export function problemsOf(report: Report, targets: Targets): readonly string[] {
  const { successPercentMin, needsEveryProcedure } = targets;
  const { whileFaulty, whileOperated, violations, owed, differing, unread } = report;
  const problems: string[] = [];
  const say = (isWrong: boolean, sentence: string) => {
    if (isWrong) problems.push(sentence);
  };
  say(violations.length > 0, `${violations.length} violations`);
  say(
    whileFaulty.successPercent < successPercentMin,
    `${percent(whileFaulty)} % of the calls at QUORUM succeeded while a node was faulty, not ${successPercentMin} %`,
  );
  const lost = whileOperated.uncertain + whileOperated.failed;
  say(lost > 0, `${lost} calls were lost although nothing was faulty, only operators at work`);
  problems.push(...report.procedureFailures);
  for (const [procedure, count] of Object.entries(report.procedures)) {
    say(needsEveryProcedure && count === 0, `the procedure "${procedure}" never completed`);
  }
  for (const [fault, count] of Object.entries(report.faults)) {
    say(needsEveryProcedure && count === 0, `the fault "${fault}" never took effect`);
  }
  problems.push(...unreachedOperationsIn(report.callers).map((name) => `no ${name} succeeded`));
  say(report.races === 0, 'no race to create a key was answered by two nodes');
  problems.push(...bankProblemsOf(report.bank));
  say(unread.length > 0, `${unread.length} keys cannot be read at the end`);
  say(owed.length > 0, `${owed.length} nodes are owed something at the end`);
  say(
    differing.length > 0,
    `${differing.length} keys are not the same on exactly their replicas at the end`,
  );
  return problems;
}

/** A bank in which few transactions succeed proves little. */
export function bankProblemsOf({ committed, failed, uncertain, audits }: BankCounts): string[] {
  const transfers = committed + failed + uncertain;
  return [
    ...(committed > transfers / 2 ? [] : [`only ${committed} of ${transfers} transfers committed`]),
    ...(audits > 0 ? [] : ['no transaction read all accounts']),
  ];
}

/** Formats the report for the terminal. */
export function formatReport(report: Report): string {
  const { rows, faults, violations, owed, differing } = report;
  const line = (name: string, row: Row) => [
    name,
    row.calls,
    row.ok,
    row.uncertain,
    row.failed,
    percent(row),
    row.p50Ms.toFixed(1),
    row.p99Ms.toFixed(1),
    row.maxMs.toFixed(0),
  ];
  const named = Object.entries(rows).map(([kind, row]) =>
    line(faults[kind] === undefined ? kind : `${kind} x${faults[kind]}`, row),
  );
  const table = formatTable(
    ['at QUORUM', 'calls', 'ok', 'uncertain', 'failed', 'ok %', 'p50 ms', 'p99 ms', 'max ms'],
    [
      ...named,
      line('while faulty', report.whileFaulty),
      line('at ALL and ONE', report.atOtherLevels),
      line('all calls', report.all),
    ],
  );
  return [
    `seed ${report.seed}, rate ${report.rate}, ${report.seconds.toFixed(0)} s, ${report.membership} membership`,
    table,
    formatCallerCounts(report.callers),
    `faults that took effect: ${countsOf(faults)}`,
    `procedures completed: ${countsOf(report.procedures)}`,
    `bank: ${countsOf({ ...report.bank })}`,
    `races to create a key ${report.races}, failed procedures ${report.procedureFailures.length}`,
    `violations ${violations.length}, owed at the end ${owed.length}, keys that differ ${differing.length}`,
    ...Object.entries(report.losses)
      .sort(([, left], [, right]) => right - left)
      .slice(0, sentencesShown)
      .map(([why, count]) => `${String(count).padStart(6)}  ${why}`),
    ...[...report.procedureFailures, ...violations, ...owed, ...differing]
      .slice(0, sentencesShown)
      .map((sentence) => `  ${sentence}`),
    '',
  ].join('\n');
}

function countsOf(counts: Readonly<Record<string, number>>): string {
  const entries = Object.entries(counts).map(([kind, count]) => `${kind} x${count}`);
  return entries.join(', ') || 'none scheduled';
}

/** Rounds down, so a rate below 99.9 never prints as 99.9. */
function percent({ successPercent }: Row): string {
  return (Math.floor(successPercent * 1_000) / 1_000).toFixed(3);
}
