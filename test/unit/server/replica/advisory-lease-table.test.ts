import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { FailureDetector } from '../../../../src/server/protocol/failure-detector.ts';
import { AdvisoryLeaseTable } from '../../../../src/server/replica/advisory-lease-table.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

describe('advisory leases', () => {
  let time: SimulatedTime;
  let turns: AdvisoryLeaseTable;
  let log: string[];
  let silent: string | undefined;

  beforeEach(() => {
    time = new SimulatedTime();
    const host = new SimulatedHost(time);
    silent = undefined;
    turns = new AdvisoryLeaseTable(host, new FailureDetector(host, (node) => node !== silent));
    log = [];
  });

  const take = (round: bigint, key = numberKey(1)) => {
    const sender = `node${round}`;
    void Promise.resolve(
      turns.handle({ operation: 'acquire-advisory-lease', epoch: 1, key, round, sender }),
    ).then(({ outcome }) => log.push(`${round} ${outcome}`));
  };
  const end = (round: bigint, ballot = {}) => {
    turns.handle({ operation: 'release-advisory-lease', key: numberKey(1), round, ...ballot });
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

  const chosen = { ballot: versionAt(2), record: textRecord(versionAt(1)) };

  it('pass a ballot to one later holder, even if its release is repeated', async () => {
    for (const round of [1n, 2n, 3n]) take(round);
    await end(1n, { epoch: 1, chosen });
    await end(1n, { epoch: 1, chosen });
    await end(2n);
    assert.deepEqual(log, ['1 ok', '2 prepared', '3 ok']);
  });

  it('drop a ballot of another ring epoch', async () => {
    for (const round of [1n, 2n]) take(round);
    await end(1n, { epoch: 2, chosen });
    assert.deepEqual(log, ['1 ok', '2 ok']);
  });

  it('skip a cancelled waiter', async () => {
    for (const round of [1n, 2n, 3n]) take(round);
    await end(2n);
    await end(2n);
    await end(1n);
    assert.deepEqual(log, ['1 ok', '2 refused', '3 ok']);
  });

  it('pass on as soon as the holder stops responding', async () => {
    take(1n);
    take(2n);
    await time.advance(300);
    assert.deepEqual(log, ['1 ok']);
    silent = 'node1';
    await time.advance(50);
    assert.deepEqual(log, ['1 ok', '2 ok']);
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
