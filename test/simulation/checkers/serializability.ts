/**
 * Checks that the transactions and the single-key calls at QUORUM and ALL have one serial order that respects
 * real time. The checkers of single keys cannot see a half-visible transaction or a write skew.
 *
 * Versions order the writes of each key, so no search is needed (Adya, "Weak Consistency", 1999). The history
 * is strictly serializable if this graph has no cycle:
 *
 * - The writer of a version precedes its readers, and they precede all calls with a later version.
 * - An operation precedes every operation that starts after its end.
 *
 * A transaction with an unknown outcome is in the graph if any call has seen one of its values. It has no end.
 * The checkers of single keys verify that each version has one writer and one value.
 */
import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { formatVersion, parseVersion, versionAfter } from '../../../src/model/version.ts';
import { describeCall } from './call-lines.ts';
import type { Call } from './history.ts';

/** An operation, or a helper that keeps the number of edges linear. */
class Vertex {
  readonly next: Vertex[] = [];
  /** Empty for a helper. */
  readonly calls: readonly Call[];

  constructor(calls: readonly Call[] = []) {
    this.calls = calls;
  }
}

/** The operations that write or read one version of a key. */
interface Uses {
  readonly writers: Vertex[];
  readonly readers: Vertex[];
  /** Writers of an unknown, but later version. */
  readonly overwriters: Vertex[];
}

/** @returns a description of one cycle, if the history has any. */
export function cyclesIn(calls: readonly Call[]): string[] {
  if (calls.every(({ transaction }) => transaction === undefined)) return [];
  const seen = seenVersions(calls);
  const operations = [...Map.groupBy(calls, (call) => call.transaction ?? call).values()]
    .map((steps) => effectiveCalls(steps, seen))
    .filter((steps) => steps.length > 0)
    .map((steps) => new Vertex(steps));
  orderByVersion(operations, calls);
  orderByTime(operations);
  const cycle = findCycle(operations);
  if (cycle === undefined) return [];
  const lines = cycle.map((vertex) =>
    vertex.calls.map((call) => `key ${call.key}: ${describeCall(call)}`).join('\n      and '),
  );
  return [
    `not strictly serializable, for each must precede the next:\n    ${lines.join('\n    ')}`,
  ];
}

/** The version of each value that a call has seen, by key and value. A counter's values identify no write. */
function seenVersions(calls: readonly Call[]): ReadonlyMap<string, string> {
  const counters = new Set(calls.flatMap(({ key, kind }) => (kind === 'add' ? key : [])));
  const seen = calls.filter(
    ({ key, outcome, text }) => outcome === 'ok' && text !== undefined && !counters.has(key),
  );
  return new Map(seen.map(({ key, text, version }) => [`${key} ${text}`, version]));
}

/** The calls of one operation that are known to have taken effect, with all versions that can be derived. */
function effectiveCalls(steps: readonly Call[], seen: ReadonlyMap<string, string>): Call[] {
  const seenVersionOf = ({ key, kind, outcome, text }: Call) =>
    kind === 'put' && outcome === 'uncertain' ? seen.get(`${key} ${text}`) : undefined;
  if (steps[0]?.transaction === undefined || !steps.some(seenVersionOf)) {
    return steps.filter(
      ({ level, outcome, isVersionTold }) =>
        outcome === 'ok' && isLinearizable(level) && isVersionTold !== false,
    );
  }
  return steps.flatMap((step) => {
    const { kind, expectedVersion } = step;
    if (kind === 'get')
      return expectedVersion ? { ...step, version: expectedVersion, endMs: undefined } : [];
    const base = parseVersion(expectedVersion ?? '');
    const version = seenVersionOf(step) ?? formatVersion(base && versionAfter(base));
    return { ...step, version, endMs: undefined };
  });
}

function orderByVersion(operations: readonly Vertex[], history: readonly Call[]): void {
  const keys = new Map<string, Map<string, Uses>>();
  const usesOf = (key: string, version: string) =>
    keys
      .getOrInsertComputed(key, () => new Map())
      .getOrInsertComputed(version, () => ({ writers: [], readers: [], overwriters: [] }));
  for (const operation of operations) {
    for (const call of operation.calls) {
      const { key, kind, version } = call;
      if (kind === 'get') usesOf(key, version).readers.push(operation);
      else if (version !== '') usesOf(key, version).writers.push(operation);
      else usesOf(key, newestBefore(call, history)).overwriters.push(operation);
    }
  }
  for (const versions of keys.values()) {
    let replaced = new Vertex();
    for (const [, uses] of [...versions].sort(([left], [right]) => (left < right ? -1 : 1))) {
      const written = link(replaced, uses.writers);
      replaced = link(written, uses.readers);
      replaced.next.push(...uses.overwriters);
    }
  }
}

/** Puts concurrent operations after a vertex. @returns a vertex that follows all of them. */
function link(before: Vertex, operations: readonly Vertex[]): Vertex {
  const after = new Vertex();
  before.next.push(after, ...operations);
  for (const operation of operations) operation.next.push(after);
  return after;
}

/** The newest version of a call's key that was reported before the call started. */
function newestBefore({ key, startMs }: Call, history: readonly Call[]): string {
  const versions = history
    .filter((call) => call.key === key && call.outcome === 'ok' && isLinearizable(call.level))
    .filter(({ endMs = Infinity }) => endMs < startMs)
    .map(({ version }) => version);
  return versions.sort().at(-1) ?? '';
}

/** Operations overlap if one starts at the time at which the other ends. */
function orderByTime(operations: readonly Vertex[]): void {
  const events = operations.flatMap((operation) => {
    const { startMs = 0, endMs = Infinity } = operation.calls[0] ?? {};
    const start = { operation, atMs: startMs, isEnd: false };
    return endMs === Infinity ? start : [start, { operation, atMs: endMs, isEnd: true }];
  });
  events.sort((left, right) => left.atMs - right.atMs || Number(left.isEnd) - Number(right.isEnd));
  let now = new Vertex();
  for (const { operation, isEnd } of events) {
    if (!isEnd) {
      now.next.push(operation);
      continue;
    }
    const later = new Vertex();
    now.next.push(later);
    operation.next.push(later);
    now = later;
  }
}

/** A depth-first search with its own stack, because paths are as long as the history. */
function findCycle(operations: readonly Vertex[]): Vertex[] | undefined {
  const states = new Map<Vertex, 'open' | 'done'>();
  const path: { readonly vertex?: Vertex; readonly rest: Iterator<Vertex, undefined> }[] = [
    { rest: operations.values() },
  ];
  for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
    const vertex = top.rest.next().value;
    if (vertex === undefined) {
      if (top.vertex) states.set(top.vertex, 'done');
      path.pop();
    } else if (states.get(vertex) === 'open') {
      const members = path.slice(path.findIndex((entry) => entry.vertex === vertex));
      const last = members.findLast((entry) => entry.vertex?.calls.length)?.vertex ?? vertex;
      return shortestCycleThrough(last);
    } else if (!states.has(vertex)) {
      states.set(vertex, 'open');
      path.push({ vertex, rest: vertex.next.values() });
    }
  }
  return undefined;
}

/** @returns the cycle with the fewest operations, without helpers. */
function shortestCycleThrough(start: Vertex): Vertex[] {
  const visited = new Set<Vertex>();
  const paths = [[start]];
  for (const path of paths) {
    const reachable = [...(path.at(-1)?.next ?? [])];
    for (const vertex of reachable) {
      if (vertex === start) return path;
      if (visited.has(vertex)) continue;
      visited.add(vertex);
      if (vertex.calls.length === 0) reachable.push(...vertex.next);
      else paths.push([...path, vertex]);
    }
  }
  return [start];
}
