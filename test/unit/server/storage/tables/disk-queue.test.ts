import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { defaultCapacity } from '../../../../../src/base/capacity-limits.ts';
import { DiskQueue } from '../../../../../src/server/storage/tables/disk-queue.ts';
import { GroupCommit } from '../../../../../src/server/storage/tables/group-commit.ts';
import { contextOf } from '../../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const capacity = {
  ...defaultCapacity,
  startedWriteBytesMax: 80_000,
  waitingWriteShareBytes: 50_000,
};

describe('DiskQueue', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let commits: GroupCommit;
  let queue: DiskQueue;
  let events: string[];

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    commits = new GroupCommit(
      { clock },
      { commit: () => time.sleep(1_000), probe: async () => {} },
    );
    queue = new DiskQueue({ ...contextOf(clock), capacity }, commits);
    events = [];
  });

  const write = (bytes: number) =>
    void commits.write([{ table: 'data', key: Uint8Array.of(1), value: new Uint8Array(bytes) }]);
  const wait = (name: string, bytes: number, timeoutMs = 30_000) =>
    queue.wait({
      bytes,
      deadlineMs: clock.monotonicMs() + timeoutMs,
      start: () => {
        events.push(`start ${name}`);
        write(bytes);
      },
      drop: () => events.push(`drop ${name}`),
    });

  it('is full while changes or retained requests reach the limit', async () => {
    write(80_000);
    assert.equal(queue.isFull, true);
    await time.advance(1_100);
    assert.equal(queue.isFull, false);
    queue.retain(80_000);
    assert.equal(queue.isFull, true);
    queue.release(80_000);
    assert.equal(queue.isFull, false);
  });

  it('counts the objects of small changes', () => {
    for (let count = 0; count < 100; count++) write(10);
    assert.equal(queue.isFull, true);
  });

  it('gives the place of waiting writes to a replacement that is no larger', async () => {
    const writesOf = (name: string, bytes: number) => ({
      bytes,
      deadlineMs: Infinity,
      start: () => events.push(`start ${name}`),
      drop: () => events.push(`drop ${name}`),
    });
    write(80_000);
    const [first, second] = [writesOf('first', 20_000), writesOf('second', 20_000)];
    queue.wait(first);
    wait('other', 10);
    queue.replace(first, second);
    queue.replace(first, writesOf('late', 10));
    queue.replace(second, writesOf('larger', 20_001));
    assert.equal(queue.isOverloaded, false);
    await time.advance(1_100);
    assert.deepEqual(events, [
      'drop first',
      'start second',
      'start other',
      'start late',
      'start larger',
    ]);
  });

  it('starts waiting writes in order, as commits make room', async () => {
    write(80_000);
    for (const name of ['a', 'b', 'c']) wait(name, 50_000);
    await time.advance(1_100);
    assert.deepEqual(events, ['start a', 'start b']);
    await time.advance(1_000);
    assert.deepEqual(events, ['start a', 'start b', 'start c']);
    assert.equal(queue.isOverloaded, false);
  });

  it('drops writes at their deadline, and beyond its limit', async () => {
    write(80_000);
    wait('expiring', 100_000, 500);
    wait('admitted', 100_000);
    wait('excess', 1);
    await time.advance(1_100);
    assert.deepEqual(events, ['drop excess', 'drop expiring', 'start admitted']);
  });

  it('drops expired writes that wait behind one without a deadline', async () => {
    write(80_000);
    wait('streamed', 1, Number.POSITIVE_INFINITY);
    wait('expiring', 200_000 - 2, 300);
    await time.advance(500);
    wait('first', 1);
    await time.advance(0);
    wait('second', 1);
    assert.deepEqual([events, queue.isOverloaded], [['drop expiring'], true]);
    await time.advance(600);
    assert.deepEqual(events.slice(1), ['start streamed', 'start first', 'start second']);
  });

  it('lags once writes have waited for ten seconds, until it has drained', async () => {
    const lagging: boolean[] = [];
    write(80_000);
    for (let seconds = 0; seconds < 12; seconds++) {
      wait('write', 80_000);
      lagging.push(queue.isLagging);
      await time.advance(1_001);
    }
    assert.deepEqual(
      [lagging.indexOf(true), lagging.at(-1), queue.isOverloaded],
      [10, true, false],
    );
    await time.advance(2_000);
    assert.equal(queue.isLagging, false);
  });

  it('is overloaded from substantial drops until it has drained, and admits no hints meanwhile', async () => {
    write(80_000);
    wait('small', 2_000, 0);
    await time.advance(0);
    assert.deepEqual([queue.isOverloaded, queue.admitsHints], [false, true]);
    wait('large', 20_000, 0);
    wait('next', 40_000);
    await time.advance(1_100);
    assert.deepEqual([queue.isFull, queue.isOverloaded, queue.admitsHints], [false, true, false]);
    await time.advance(1_000);
    assert.deepEqual([queue.isOverloaded, queue.admitsHints], [false, true]);
  });

  it('stops being overloaded under a load that the disk sustains', async () => {
    write(80_000);
    wait('expired', 20_000, 0);
    await time.advance(0);
    assert.equal(queue.isOverloaded, true);
    for (let count = 0; count < 12; count++) {
      await time.advance(500);
      write(15_000);
    }
    assert.equal(queue.isOverloaded, false);
  });

  it('limits hints even if no write is dropped', () => {
    write(160_000);
    assert.equal(queue.admitsHints, false);
  });

  it('does not recurse when each started write queues another', async () => {
    queue.retain(80_000);
    let started = 0;
    const writes = { bytes: 1, deadlineMs: Infinity, drop: assert.fail };
    const start = () => queue.wait({ ...writes, start: () => started++ });
    for (let count = 0; count < 20_000; count++) queue.wait({ ...writes, start });
    queue.release(80_000);
    await time.advance(0);
    assert.equal(started, 20_000);
  });

  it('runs no callback of earlier writes inside a call', async () => {
    const accept = (name: string) => ({
      bytes: 1,
      deadlineMs: Infinity,
      start: () => events.push(`start ${name}`),
      drop: () => events.push(`drop ${name}`),
    });
    const first = accept('first');
    queue.retain(80_000);
    wait('expiring', 1, 100);
    await time.advance(200);
    queue.wait(first);
    queue.replace(first, accept('second'));
    queue.release(80_000);
    assert.equal(events.length, 0);
    await time.advance(0);
    assert.deepEqual(events, ['drop expiring', 'start second', 'drop first']);
  });

  it('drops all waiting writes on request', () => {
    write(80_000);
    wait('a', 1);
    queue.dropAll();
    assert.deepEqual(events, ['drop a']);
  });
});
