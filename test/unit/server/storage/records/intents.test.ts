import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decisionKeyOf } from '../../../../../src/model/decision-key.ts';
import { thresholdVersion } from '../../../../../src/model/version.ts';
import type { Intent } from '../../../../../src/server/protocol/intent-messages.ts';
import { Intents } from '../../../../../src/server/storage/records/intents.ts';
import { NewestClock } from '../../../../../src/server/storage/records/newest-clock.ts';
import { PowerCutTables } from '../../../../support/disk/power-cut-tables.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { numberKey, versionAt } from '../../../model/samples.ts';
import { comparable } from '../../../wire/frames.ts';

const key = numberKey(7);

/** The intent of one transaction, whose version has the same number. */
function intentOf(number: number): Intent {
  const decision = {
    key: decisionKeyOf(7, new Uint8Array(16).fill(number)),
    absentVersion: number === 1 ? undefined : thresholdVersion(versionAt(0).clock),
  };
  return { key, version: { ...versionAt(1), number }, madeAt: versionAt(9).clock, decision };
}

function assertHolds(intents: Intents, expected: readonly Intent[]): void {
  const held = intents.all().map(({ key, version, madeAt, decision }) => {
    return { key, version, madeAt, decision };
  });
  assert.deepEqual(comparable(held), comparable(expected));
}

function setUp() {
  const time = new SimulatedTime();
  const disk = new PowerCutTables(new SimulatedHost(time));
  const open = () => new Intents(disk.tables, new NewestClock(disk.tables));
  const afterPowerCut = () => {
    disk.cut();
    return open();
  };
  return { time, disk, intents: open(), afterPowerCut };
}

describe('the table of intents', () => {
  it('keeps each acknowledged intent of a key through a power cut, and covers its write time', async () => {
    const { time, disk, intents, afterPowerCut } = setUp();
    const both = [intentOf(1), intentOf(2)];
    await time.settle(Promise.all(both.map((intent) => intents.add(intent))));
    assertHolds(afterPowerCut(), both);
    assert.ok((new NewestClock(disk.tables).clock ?? 0n) >= intentOf(1).madeAt);
  });

  it('shows an intent before its flush, which a repeated request awaits too', () => {
    const { intents, afterPowerCut } = setUp();
    assert.equal(intents.add(intentOf(1)), intents.add(intentOf(1)));
    assertHolds(intents, [intentOf(1)]);
    assertHolds(afterPowerCut(), []);
  });

  it('forgets an intent whose flush fails', async () => {
    const { time, disk, intents } = setUp();
    disk.isFull = true;
    await assert.rejects(time.settle(intents.add(intentOf(1))), { code: 'NO_SPACE' });
    assertHolds(intents, []);
  });

  it('removes the intents up to a stored version, and tells their waiters', async () => {
    const { time, intents, afterPowerCut } = setUp();
    for (const number of [1, 2, 3]) await time.settle(intents.add(intentOf(number)));
    const removed: unknown[] = [];
    for (const { onRemoved, version } of intents.all())
      onRemoved.add(() => removed.push(version.number));
    intents.settle(key, intentOf(2).version);
    assert.deepEqual(removed, [1, 2]);
    await time.advance(5_000);
    assertHolds(afterPowerCut(), [intentOf(3)]);
  });

  it('keeps an intent that is added again before its removal is flushed', async () => {
    const { time, intents, afterPowerCut } = setUp();
    await time.settle(intents.add(intentOf(1)));
    intents.settle(key, intentOf(1).version);
    await time.settle(intents.add(intentOf(1)));
    await time.advance(5_000);
    assertHolds(afterPowerCut(), [intentOf(1)]);
  });

  it('reports the key of a row with any corrupt byte, until the row is removed', async () => {
    const { time, disk, intents, afterPowerCut } = setUp();
    await time.settle(intents.add(intentOf(2)));
    const rowKey = Buffer.concat([key, intentOf(2).decision.key]);
    const row = Uint8Array.from(disk.tables.get('intents', rowKey) ?? assert.fail());
    for (const value of [
      row.slice(0, 2),
      ...row.entries().map(([at, byte]) => row.with(at, byte ^ 1)),
    ]) {
      disk.tables.writeNow([{ table: 'intents', key: rowKey, value }]);
      const reopened = afterPowerCut();
      assert.deepEqual(
        comparable([reopened.count, reopened.corruptKeys()]),
        comparable([0, [key]]),
      );
    }
    await time.settle(afterPowerCut().removeCorrupt(key));
    assert.deepEqual(afterPowerCut().corruptKeys(), []);
  });
});
