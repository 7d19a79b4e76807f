import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import { compareVersions, type Version } from '../../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { OutcomeCache } from '../../../../../src/server/storage/records/outcome-cache.ts';
import { PromisedBallots } from '../../../../../src/server/storage/records/promised-ballots.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';

const clock = new SimulatedHost(new SimulatedTime());

function tablesOf(flushes: { count: number } = { count: 0 }, from?: MemoryTables): MemoryTables {
  const flush = async () => {
    flushes.count++;
  };
  return new MemoryTables({ clock: new SystemClock() }, { flush, ...(from && { from }) });
}

describe('promises', () => {
  it('rarely wait for a flush', async () => {
    const flushes = { count: 0 };
    const promises = new PromisedBallots(tablesOf(flushes), clock, 0n);
    await promises.promise(numberKey(1), versionAt(0));
    for (let ms = 1; ms < 1_000; ms++) {
      await promises.promise(numberKey(ms % 7), versionAt(ms));
    }
    assert.ok(flushes.count <= 6, `${flushes.count} flushes for a second of promises`);
  });

  it('are acknowledged only once durable, and apply to every key after a restart', async () => {
    const tables = tablesOf();
    const promises = new PromisedBallots(tables, clock, 0n);
    const told = promises.promise(numberKey(1), versionAt(5));
    assert.ok(told !== undefined);
    assert.equal(compareVersions(promises.of(numberKey(1)), versionAt(5)), 0);
    assert.ok(compareVersions(promises.of(numberKey(2)), versionAt(5)) < 0);
    await told;
    await tables.close();
    const next = new PromisedBallots(tablesOf(undefined, tables), clock, 0n);
    for (const key of [1, 2]) {
      assert.ok(compareVersions(next.of(numberKey(key)), versionAt(5)) > 0);
    }
  });

  it('apply to every key up to the present if the mark is corrupt', async () => {
    const tables = tablesOf();
    await new PromisedBallots(tables, clock, 0n).promise(numberKey(1), versionAt(5));
    await tables.write([{ table: 'meta', key: encodeText('promised'), value: Uint8Array.of(1) }]);
    const next = new PromisedBallots(tables, clock, versionAt(9).clock);
    assert.ok(compareVersions(next.of(numberKey(1)), versionAt(5)) > 0);
    assert.equal(next.all, versionAt(9).clock);
  });

  it('report a bound without the headroom of the mark', async () => {
    const promises = new PromisedBallots(tablesOf(), clock, 0n);
    await promises.promise(numberKey(1), versionAt(5));
    assert.equal(promises.bound, versionAt(5).clock);
  });

  it('apply to every key once evicted', async () => {
    const promises = new PromisedBallots(tablesOf(), clock, 0n, 2);
    for (const key of [1, 2, 3, 4, 5]) await promises.promise(numberKey(key), versionAt(key));
    assert.ok(compareVersions(promises.of(numberKey(1)), versionAt(1)) >= 0);
    assert.ok(compareVersions(promises.of(numberKey(9)), versionAt(1)) >= 0);
    assert.equal(compareVersions(promises.of(numberKey(5)), versionAt(5)), 0);
  });
});

describe('outcomes', () => {
  const version: Version = { ...versionAt(1), number: 3 };
  const written = (requestId: string, madeAt = 50n): VersionedValue => ({
    ...textRecord(version),
    origin: { madeAt, requestId, keyAbsentSince: undefined },
  });
  const historyOf = (outcomes: OutcomeCache, requestId: string, madeAt = 50n) =>
    outcomes.historyOf(numberKey(7), { version, requestId, madeAt });
  const ask = (outcomes: OutcomeCache, requestId: string, madeAt = 50n) =>
    historyOf(outcomes, requestId, madeAt).known;
  const ballot = versionAt(5);

  it('distinguish accepted, chosen and unseen attempts', () => {
    const outcomes = new OutcomeCache(0n);
    assert.equal(ask(outcomes, 'a'), 'never');
    outcomes.noteAccepted(numberKey(7), written('a'), ballot);
    assert.deepEqual([ask(outcomes, 'a'), ask(outcomes, 'b')], ['accepted', 'never']);
    outcomes.noteChosen(numberKey(7), written('b'));
    assert.deepEqual([ask(outcomes, 'a'), ask(outcomes, 'b')], ['other', 'chosen']);
  });

  it('name the ballot of an attempt that was accepted under only one', () => {
    const outcomes = new OutcomeCache(0n);
    for (const repeated of [ballot, { ...ballot }]) {
      outcomes.noteAccepted(numberKey(7), written('a'), repeated);
      assert.deepEqual(historyOf(outcomes, 'a'), { known: 'accepted', soleBallot: ballot });
    }
    for (const later of [versionAt(6), ballot]) {
      outcomes.noteAccepted(numberKey(7), written('a'), later);
      assert.deepEqual(historyOf(outcomes, 'a'), { known: 'accepted' });
    }
  });

  it('name no ballot of an attempt that is accepted again after a restart or an eviction', () => {
    const restarted = new OutcomeCache(50n);
    const evicted = new OutcomeCache(0n, 1);
    evicted.noteAccepted(numberKey(7), written('a'), versionAt(4));
    for (const key of [1, 2]) evicted.noteChosen(numberKey(key), written('x', 45n));
    for (const outcomes of [restarted, evicted]) {
      outcomes.noteAccepted(numberKey(7), written('a'), ballot);
      assert.deepEqual(historyOf(outcomes, 'a'), { known: 'accepted' });
    }
  });

  it('report "forgotten" for attempts that predate a restart or an eviction', () => {
    const outcomes = new OutcomeCache(40n, 1);
    assert.deepEqual([ask(outcomes, 'a', 40n), ask(outcomes, 'a', 41n)], ['forgotten', 'never']);
    outcomes.noteAccepted(numberKey(7), written('a', 60n), ballot);
    for (const key of [1, 2]) outcomes.noteChosen(numberKey(key), written('x', 45n));
    assert.deepEqual([ask(outcomes, 'a', 60n), ask(outcomes, 'a', 61n)], ['forgotten', 'never']);
  });
});
