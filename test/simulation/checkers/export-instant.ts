/**
 * Checks that one instant explains an export. The instant must follow the start of the export and of every
 * write in it, and precede the end of every QUORUM operation, reads included, whose version the export misses.
 *
 * Each key allows some periods, and the export is valid if an instant lies in a period of every key. An
 * exported record allows one period. A missing key allows one for each record that GC may have purged.
 */

/** A version of a key. */
export interface Versioned {
  /** Sorts lexicographically. */
  readonly version: string;
  /** `undefined` for a tombstone, or an expired value that is no longer stored. */
  readonly content: string | undefined;
  /** Whether the record is a tombstone or has a TTL, so that GC may purge it. */
  readonly isPurgeable: boolean;
}

/** A call on one key. All times of a history come from one clock, and no two are equal. */
export interface Operation {
  readonly startAt: number;
  /** What the call may store. Absent for a read, a failed condition and a write that was refused. */
  readonly write?: Write | undefined;
  /** Absent until the call has succeeded. */
  readonly result?: Result | undefined;
}

export interface Write {
  /** The value of a put, or `undefined` for a delete. An increment or a new TTL may store any value. */
  readonly content: string | undefined | typeof anyContent;
  readonly isPurgeable: boolean;
}

export interface Result extends Versioned {
  readonly endAt: number;
  /** Whether the level was QUORUM or ALL. */
  readonly isQuorum: boolean;
  /** Whether the version is a GC threshold, which only says that the key is absent. */
  readonly isThreshold?: boolean;
}

export interface Export {
  readonly startAt: number;
  readonly endAt: number;
  readonly records: ReadonlyMap<string, Versioned>;
  /** The highest version of a key that GC may have purged; empty if there is none. */
  readonly purgedUpTo: (key: string) => string;
}

export const anyContent: unique symbol = Symbol('any content');

interface Period {
  readonly from: number;
  readonly to: number;
  /** The oldest reported version that the key misses from `to` on. */
  readonly missed: string | undefined;
}

/** @param history the operations on each key. @returns one message per violation. */
export function tearsIn(
  exported: Export,
  history: ReadonlyMap<string, readonly Operation[]>,
): string[] {
  const keys = [...history].map(([key, operations]) => {
    const record = exported.records.get(key);
    const periods = record
      ? [periodOf(record, startOf(record, operations), operations)]
      : periodsOfAbsence(exported.purgedUpTo(key), operations);
    return { key, record, operations, periods };
  });
  const wrong = keys.flatMap(({ key, record, operations }) =>
    record && isContradicted(record, operations)
      ? `key ${key}: an export has another value for ${record.version} than its callers saw`
      : [],
  );
  let instant = exported.startAt;
  let cause = 'the export started';
  for (let isStable = false; !isStable;) {
    isStable = true;
    for (const { key, record, periods } of keys) {
      const state = record?.version ?? 'no record';
      const open = periods.filter(({ from, to }) => Math.max(from, instant) < to);
      const from = Math.min(...open.map((period) => period.from));
      if (from <= instant) continue;
      if (from > exported.endAt) {
        const missed = periods.findLast(({ to }) => to <= instant)?.missed;
        const reason = missed
          ? `${missed} was reported before ${cause}`
          : 'no write of it can precede the instant';
        return [...wrong, `key ${key}: an export has ${state}, but ${reason}`];
      }
      [instant, isStable] = [from, false];
      cause = `the write began that leaves key ${key} with ${state} in it`;
    }
  }
  return wrong;
}

/**
 * Checks that an export with one record of a transaction has all the others, or later versions.
 *
 * @param commit the version that the transaction has written, by key.
 */
export function halvesIn(exported: Export, commit: ReadonlyMap<string, string>): string[] {
  const { records, purgedUpTo } = exported;
  const [present] =
    [...commit].find(([key, version]) => records.get(key)?.version === version) ?? [];
  if (present === undefined) return [];
  return [...commit]
    .filter(([key, version]) => (records.get(key)?.version ?? purgedUpTo(key)) < version)
    .map(
      ([key, version]) =>
        `key ${key}: an export lacks ${version}, but has the write of key ${present} in the same transaction`,
    );
}

function periodOf(record: Versioned, from: number, operations: readonly Operation[]): Period {
  let first: Result | undefined;
  for (const { result } of operations) {
    if (!result?.isQuorum || result.version <= record.version) continue;
    if (result.isThreshold && record.isPurgeable) continue;
    if (first === undefined || result.endAt < first.endAt) first = result;
  }
  return { from, to: first?.endAt ?? Infinity, missed: first?.version };
}

/** The key was never written, or its record was purged. */
function periodsOfAbsence(purgedUpTo: string, operations: readonly Operation[]): Period[] {
  const periodAt = (version: string, from: number) =>
    periodOf({ version, content: undefined, isPurgeable: true }, from, operations);
  const purged = operations.flatMap(({ startAt, write, result }) => {
    if (result === undefined) return write?.isPurgeable ? periodAt(purgedUpTo, startAt) : [];
    const isPurged = result.isPurgeable && !result.isThreshold && result.version <= purgedUpTo;
    return isPurged ? periodAt(result.version, startOf(result, operations)) : [];
  });
  return [periodAt('', -Infinity), ...purged];
}

/** The start of the first call that may have written a record. A preloaded or imported record has none. */
function startOf({ version, content }: Versioned, operations: readonly Operation[]): number {
  const mayHaveWritten = ({ write, result }: Operation) => {
    if (write === undefined) return false;
    if (result !== undefined) return result.version === version;
    if (content === undefined) return write.isPurgeable;
    return write.content === content || write.content === anyContent;
  };
  const starts = operations.filter(mayHaveWritten).map(({ startAt }) => startAt);
  return starts.length === 0 ? -Infinity : Math.min(...starts);
}

function isContradicted(record: Versioned, operations: readonly Operation[]): boolean {
  return operations.some(({ write, result }) => {
    if (result?.version !== record.version || result.content === record.content) return false;
    // Either side may lack a value that has expired.
    if (record.content === undefined) return !result.isPurgeable;
    return result.content !== undefined || write !== undefined || !record.isPurgeable;
  });
}
