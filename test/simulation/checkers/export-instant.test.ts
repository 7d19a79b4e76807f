import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { anyContent, halvesIn, type Operation, type Result, tearsIn } from './export-instant.ts';

/** The value of a version is its name, and `d` marks a tombstone. */
function recordOf(version: string) {
  const isPurgeable = version.endsWith('d');
  return { version, content: isPurgeable ? undefined : version, isPurgeable };
}

function read(version: string, startAt: number, endAt: number, rest: Partial<Result> = {}) {
  return { startAt, result: { ...recordOf(version), endAt, isQuorum: true, ...rest } };
}

function write(version: string, startAt: number, endAt?: number, rest: Partial<Result> = {}) {
  const begun = { startAt, write: { ...recordOf(version), ...rest } };
  return endAt === undefined ? begun : { ...begun, ...read(version, startAt, endAt, rest) };
}

/** Checks an export that runs from 10 to 100. */
function check(
  history: Record<string, readonly Operation[]>,
  versions: Record<string, string>,
  purgedUpTo = '',
): string {
  const records = new Map(Object.entries(versions).map(([key, each]) => [key, recordOf(each)]));
  const exported = { startAt: 10, endAt: 100, records, purgedUpTo: () => purgedUpTo };
  return tearsIn(exported, new Map(Object.entries(history))).join('\n');
}

describe('the checker of exports', () => {
  const ordered = { a: [write('1', 1, 2), write('2', 20, 30)], b: [write('3', 40, 50)] };

  it('accepts every prefix of ordered writes', () => {
    assert.equal(check(ordered, { a: '1' }), '');
    assert.equal(check(ordered, { a: '2' }), '');
    assert.equal(check(ordered, { a: '2', b: '3' }), '');
  });

  it('finds half a transaction, unless a later write or GC explains the missing record', () => {
    const halves = (versions: Record<string, string>, purgedUpTo = '') => {
      const records = new Map(Object.entries(versions).map(([key, each]) => [key, recordOf(each)]));
      const exported = { startAt: 10, endAt: 100, records, purgedUpTo: () => purgedUpTo };
      return halvesIn(exported, new Map(Object.entries({ a: '2', b: '4' }))).join('\n');
    };
    assert.equal(halves({ a: '1', b: '3' }), '');
    assert.equal(halves({ a: '2', b: '4' }), '');
    assert.equal(halves({ a: '2', b: '5' }), '');
    assert.equal(halves({ a: '2' }, '5'), '');
    assert.match(halves({ a: '2', b: '3' }), /^key b: an export lacks 4/);
    assert.match(halves({ b: '4' }), /^key a: an export lacks 2/);
  });

  it('finds a later write without an earlier one', () => {
    assert.match(check(ordered, { a: '1', b: '3' }), /key a: .* 2 was reported before .* key b/);
  });

  it('finds a missing write that ended before the export started', () => {
    assert.match(check(ordered, {}), /no record, but 1 was reported before the export started/);
  });

  it('accepts either one of two concurrent writes', () => {
    const history = { a: [write('1', 20, 45)], b: [write('2', 40, 50)] };
    assert.equal(check(history, { a: '1' }), '');
    assert.equal(check(history, { b: '2' }), '');
  });

  it('may miss an unfinished write until a QUORUM read has returned it', () => {
    const { b } = ordered;
    const a = [write('1', 20)];
    assert.equal(check({ a, b }, { b: '3' }), '');
    assert.equal(check({ a: [...a, read('1', 25, 30, { isQuorum: false })], b }, { b: '3' }), '');
    assert.match(check({ a: [...a, read('1', 25, 30)], b }, { b: '3' }), /1 was reported/);
  });

  it('dates a retried write from its first attempt', () => {
    const { a } = ordered;
    const increment = { startAt: 15, write: { content: anyContent, isPurgeable: true } } as const;
    for (const first of [write('3', 15), increment])
      assert.equal(check({ a, b: [first, ...ordered.b] }, { a: '1', b: '3' }), '');
    assert.match(check({ a, b: [write('4', 15), ...ordered.b] }, { a: '1', b: '3' }), /key a/);
  });

  it('finds a write that began after the export ended', () => {
    assert.match(check({ a: [write('1', 110, 120)] }, { a: '1' }), /no write of it/);
  });

  it('finds a missed delete, also if only a GC threshold reports it', () => {
    const put = write('1', 1, 2);
    const threshold = read('2d', 5, 6, { isThreshold: true });
    assert.match(check({ a: [put, write('2d', 3, 4)] }, { a: '1' }), /2d was reported/);
    assert.match(check({ a: [put, threshold] }, { a: '1' }), /2d was reported/);
    assert.equal(check({ a: [write('1d', 1, 2), threshold] }, { a: '1d' }), '');
  });

  it('lets a key be missing only if GC may have purged its tombstone or expired value', () => {
    const removals = [write('2d', 3, 4), write('2d', 3), write('2', 3, 4, { isPurgeable: true })];
    for (const removal of removals) {
      const history = { a: [write('1', 1, 2), removal] };
      assert.equal(check(history, {}, '3'), '');
      assert.match(check(history, {}, '0'), /key a/);
    }
    assert.match(check({ a: [write('1', 1, 2)] }, {}, '3'), /key a/);
  });

  it('finds no instant between two periods in which a key was absent', () => {
    const a = [write('1', 20, 22), write('2d', 60, 62)];
    const b = [write('3', 30, 32), write('4', 40, 42)];
    assert.match(check({ a, b }, { b: '3' }, '3'), /key b: .* 4 was reported/);
    assert.equal(check({ a, b }, { b: '4' }, '3'), '');
  });

  it('finds a version with another value', () => {
    assert.match(check({ a: [write('1', 1, 2, { content: 'x' })] }, { a: '1' }), /another value/);
  });
});
