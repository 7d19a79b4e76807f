/**
 * Checks a key that receives increments by 1 as well as puts, deletes and conditional writes.
 *
 * Its values do not identify writes, and a put erases the count, so the history alone proves little.
 * This check compares it with the records that replicas stored: every call must report a stored
 * record, and every conditional record must follow from its base through calls that were not denied.
 * The version order check ties the order of the records to real time.
 */
import { formatVersion, parseVersion, versionAfter } from '../../../src/model/version.ts';
import { describeCall } from './call-lines.ts';
import type { Call } from './history.ts';
import { contentOf, type StoredRecord } from './stored-records.ts';

type Records = ReadonlyMap<string, StoredRecord>;

/** @returns one message per violation among the calls of one key, which has no TTL or GC threshold. */
export function mismatchesIn(history: readonly Call[], records: Records): string[] {
  const calls = history.map((call) => ({
    ...call,
    text: call.text && contentOf(Buffer.from(call.text)),
  }));
  const told = calls.filter(({ outcome }) => outcome === 'ok');
  // The first conditional write of a key builds on its absence.
  const bases = new Map<string, string | undefined>([[successorOf(''), undefined]]);
  for (const { version, content } of records.values()) bases.set(successorOf(version), content);
  const problems = told.flatMap((call) => {
    const problem = valueProblem(call, records) ?? conditionProblem(call, bases);
    return problem === undefined ? [] : `${describeCall(call)}: ${problem}`;
  });
  const uncertain = calls.filter(({ outcome }) => outcome === 'uncertain');
  let unclaimed = 0;
  for (const { version, requestId, content } of records.values()) {
    // A replica may have crashed before it acknowledged the base.
    if (requestId === undefined || !bases.has(version)) continue;
    const writers = told.filter((call) => call.kind !== 'get' && recordVersionOf(call) === version);
    const isWriter = ({ kind, replaced, text, transaction }: Call) =>
      kind !== 'get' && (replaced ?? transaction) !== undefined && text === content;
    if (writers.length === 0 ? uncertain.some(isWriter) : writers.every(isWriter)) continue;
    const [from, to] = [Number(bases.get(version) ?? 0), Number(content)];
    const sums = new Set(
      writers.map(({ text }) => Number(text)).filter((sum) => sum > from && sum <= to),
    );
    if (to > from && sums.size === writers.length) unclaimed += to - from - sums.size;
    else
      problems.push(
        `${version} changes ${from} to ${content}, but its writers report [${writers.map(({ text }) => text)}]`,
      );
  }
  const possible = uncertain.filter(({ kind }) => kind === 'add').length;
  if (unclaimed <= possible) return problems;
  return [
    ...problems,
    `${unclaimed} stored increments were not acknowledged, but only ${possible} are uncertain`,
  ];
}

function valueProblem(call: Call, records: Records): string | undefined {
  if (call.version === '') return call.text === undefined ? undefined : 'it has no version';
  const version = recordVersionOf(call);
  const record = records.get(version);
  if (record === undefined) return 'no replica has stored that version';
  return version !== call.version || record.content === call.text
    ? undefined
    : `${record.content} is stored`;
}

function conditionProblem(
  { kind, version, expectedVersion, replaced }: Call,
  bases: ReadonlyMap<string, string | undefined>,
): string | undefined {
  if (kind === 'get') return version === expectedVersion ? 'its condition held' : undefined;
  if (expectedVersion !== undefined)
    return version === successorOf(expectedVersion) ? undefined : 'its condition did not hold';
  return replaced !== undefined && bases.get(version) !== undefined ? 'the key existed' : undefined;
}

/** The version that stores a call's result. Only the last increment of a batch reports it. */
function recordVersionOf({ version }: Call): string {
  const base = version.replace(/!0[0-9a-f]{3}$/, '');
  if (base === version) return version;
  // The base of a new key's first batch is not a version that a record can have.
  return parseVersion(base) === undefined ? `${base}!11` : successorOf(base);
}

/** Empty if the text is not a stored version or the empty version of a new key. */
function successorOf(text: string): string {
  const version = parseVersion(text);
  return version === undefined && text !== '' ? '' : formatVersion(versionAfter(version));
}
