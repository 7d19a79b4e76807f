import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { ActivityHistory } from '../../../../../src/server/api/metrics/activity-history.ts';
import { CallCounts } from '../../../../../src/server/api/metrics/call-counts.ts';
import type { Handlers } from '../../../../../src/server/api/request/engine.ts';
import type { Activity } from '../../../../../src/server/protocol/activity.ts';
import { SimulatedCluster } from '../../../../support/simulated-cluster.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const request = { key: new Uint8Array(1), level: 'QUORUM', isExplained: false } as const;
const context = { timeoutMs: 1_000 };

/** The latest report of each node. */
type Told = Map<string, readonly Activity[]>;

/** A node that takes `latencyMs` for each call. */
function nodeAt(time: SimulatedTime, node = 'own', told: Told = new Map()) {
  const host = new SimulatedHost(time);
  const state = { latencyMs: 1, error: undefined as QuorateError | undefined };
  const answer = async () => {
    const { latencyMs, error } = state;
    await new Promise<void>((resolve) => time.at(time.nowMs + latencyMs, resolve));
    if (error !== undefined) throw error;
  };
  const calls = new CallCounts(host);
  const handlers = { get: answer, put: answer, describeCluster: answer };
  const counted = calls.counted(handlers as unknown as Handlers);
  const history = new ActivityHistory(host, calls, {
    exchangeActivity: (recent) => {
      // The next heartbeat carries the report.
      time.at(time.nowMs + 500, () => told.set(node, recent));
      const others = [...told].filter(([name]) => name !== node);
      return others.map(([name, activity]) => ({ node: name, isLive: true, recent: activity }));
    },
  });
  history.start();
  const get = (times: number, latencyMs: number) => {
    state.latencyMs = latencyMs;
    for (let call = 0; call < times; call++) {
      Promise.resolve(counted.get({ kind: 'get', ...request }, context)).catch(() => undefined);
    }
  };
  const put = () => counted.put({ kind: 'put', value: undefined, ...request }, context);
  return { host, state, history, counted, get, put };
}

describe('the activity history', () => {
  it('marks the seconds in which the node reaches none of its peers', async () => {
    const cluster = await SimulatedCluster.start();
    const host = cluster.host('replica0');
    const history = new ActivityHistory(host, new CallCounts(host), cluster.engine('replica0'));
    history.start();
    const marks = [];
    for (const node of cluster.names.slice(1)) {
      cluster.kill(node);
      await cluster.time.advance(3_000);
      marks.push(history.samplesAfter(0).at(-1)?.isIsolated);
    }
    assert.deepEqual(marks, [undefined, undefined, true]);
  });

  it('has a sample for each second: calls, failures and percentiles', async () => {
    const time = new SimulatedTime();
    const { state, history, counted, get, put } = nodeAt(time);
    await time.advance(100);
    get(90, 4);
    get(10, 200);
    void put();
    void counted.describeCluster({}, context);
    await time.advance(1_000);
    state.error = new QuorateError('READ_TIMEOUT');
    get(3, 1);
    await time.advance(2_000);
    const [first, second, ...rest] = history.samplesAfter(0).filter(({ reads }) => reads > 0);
    assert.deepEqual([first?.reads, first?.writes, first?.failed], [100, 1, 0]);
    assert.deepEqual([second?.reads, second?.writes, second?.failed], [3, 0, 3]);
    assert.equal((second?.timeMs ?? 0) - (first?.timeMs ?? 0), 1_000);
    assert.match(String(first?.readMsP99), /^\d+(\.\d{1,3})?$/);
    assert.ok(Math.abs((first?.readMsP99 ?? 0) - 200) < 13, `${first?.readMsP99} ms`);
    assert.equal(second?.writeMsP99, undefined);
    assert.deepEqual(rest, []);
    assert.deepEqual(history.samplesAfter(first?.timeMs ?? 0)[0], second);
  });

  it('retains 15 minutes', async () => {
    const time = new SimulatedTime();
    const { host, history } = nodeAt(time);
    await time.advance(20 * 60_000);
    const samples = history.samplesAfter(0);
    assert.equal(samples.length, 900);
    const latestMs = samples.at(-1)?.timeMs ?? 0;
    assert.equal(latestMs - (samples[0]?.timeMs ?? 0), 899_000);
    assert.ok(host.realtimeMs() - latestMs <= 3_000);
  });

  it('merges each reported second once, before computing percentiles', async () => {
    const time = new SimulatedTime();
    const told: Told = new Map();
    const own = nodeAt(time, 'own', told);
    const other = nodeAt(time, 'other', told);
    // Nodes with more clock skew than this reject writes.
    other.host.skewMs = -250;
    for (let second = 0; second < 10; second++) {
      own.get(99, 1);
      other.get(1, 100);
      other.get(100, 1);
      await time.advance(1_000);
    }
    await time.advance(3_000);
    const samples = own.history.samplesAfter(0).filter(({ reads }) => reads > 0);
    assert.equal(
      samples.reduce((reads, sample) => reads + sample.reads, 0),
      2_000,
    );
    // One call of 200 is slow: 1 of 101 at the other node, so a mean of percentiles would show it.
    for (const { readMsP99 = 0 } of samples) assert.ok(readMsP99 < 1.2, `${readMsP99} ms`);
  });

  it('continues after the clock is set back', async () => {
    const time = new SimulatedTime();
    const { host, history } = nodeAt(time);
    await time.advance(60_000);
    const seenMs = history.samplesAfter(0).at(-1)?.timeMs ?? 0;
    host.skewMs = -30_000;
    await time.advance(10_000);
    assert.deepEqual(history.samplesAfter(seenMs), history.samplesAfter(0), 'a page sees it too');
    const times = history.samplesAfter(0).map(({ timeMs }) => timeMs);
    assert.ok(host.realtimeMs() - (times.at(-1) ?? 0) <= 3_000);
    assert.deepEqual(
      times,
      [...new Set(times)].sort((left, right) => left - right),
    );
  });
});
