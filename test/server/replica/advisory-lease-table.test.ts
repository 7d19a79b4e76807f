import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { AdvisoryLeaseTable } from '../../../src/server/replica/advisory-lease-table.ts';
import { numberKey } from '../../model/samples.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../support/simulated-time.ts';

describe('advisory leases', () => {
  let time: SimulatedTime;
  let turns: AdvisoryLeaseTable;
  let log: string[];

  beforeEach(() => {
    time = new SimulatedTime();
    turns = new AdvisoryLeaseTable(new SimulatedHost(time));
    log = [];
  });

  const take = (round: bigint, key = numberKey(1)) => {
    void Promise.resolve(turns.handle({ operation: 'acquire-advisory-lease', key, round })).then(
      ({ outcome }) => log.push(`${round} ${outcome}`),
    );
  };
  const end = (round: bigint) => {
    turns.handle({ operation: 'release-advisory-lease', key: numberKey(1), round });
    return settlePromises();
  };

  it('are granted one at a time per key, in request order', async () => {
    for (const round of [1n, 2n, 3n]) take(round);
    take(4n, numberKey(2));
    await settlePromises();
    assert.deepEqual(log, ['1 ok', '4 ok']);
    await end(1n);
    await end(2n);
    assert.deepEqual(log.slice(2), ['2 ok', '3 ok']);
  });

  it('skip a cancelled waiter', async () => {
    for (const round of [1n, 2n, 3n]) take(round);
    await end(2n);
    await end(2n);
    await end(1n);
    assert.deepEqual(log, ['1 ok', '2 refused', '3 ok']);
  });

  it('expire if the holder never releases them', async () => {
    take(1n);
    take(2n);
    await time.advance(999);
    assert.deepEqual(log, ['1 ok']);
    await time.advance(1);
    assert.deepEqual(log, ['1 ok', '2 ok']);
  });
});
