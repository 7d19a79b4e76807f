/** Client-side load shedding, in virtual time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { KeyView } from '../../../../src/client/keys/key-view.ts';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';

/** Generates calls and records their outcomes. */
class Tally {
  readonly #cluster: FakeCluster;
  readonly doneAtMs: number[] = [];
  readonly errors: Record<string, number> = {};
  uncertain = 0;
  slowestRefusalMs = 0;
  readonly #calls: Promise<void>[] = [];

  constructor(cluster: FakeCluster) {
    this.#cluster = cluster;
  }

  /** Every second call is a put. */
  make(client: KeyView<string>, timeoutMs: number): Promise<void> {
    const { time } = this.#cluster;
    const madeAtMs = time.nowMs;
    const key = this.#calls.length % 256;
    const options = { timeoutMs };
    const made: Promise<unknown> =
      this.#calls.length % 2 === 0 ? client.get(key, options) : client.put(key, 'x', options);
    const ended = made.then(
      () => void this.doneAtMs.push(time.nowMs),
      (thrown: unknown) => {
        const { code, mayHaveApplied } = QuorateError.from(thrown);
        this.errors[code] = (this.errors[code] ?? 0) + 1;
        if (mayHaveApplied) this.uncertain++;
        if (code !== 'OVERLOADED') return;
        this.slowestRefusalMs = Math.max(this.slowestRefusalMs, time.nowMs - madeAtMs);
      },
    );
    this.#calls.push(ended);
    return ended;
  }

  /** Open-loop load at a fixed rate. */
  async load(client: KeyView<string>, perSecond: number, durationMs: number, timeoutMs = 2_000) {
    let made = 0;
    for (let ms = 1; ms <= durationMs; ms++) {
      for (; made < (ms * perSecond) / 1_000; made++) void this.make(client, timeoutMs);
      await this.#cluster.time.advance(1);
    }
  }

  /** Closed-loop load at a fixed concurrency. */
  async callers(client: KeyView<string>, callers: number, durationMs: number): Promise<void> {
    const { time } = this.#cluster;
    const endMs = time.nowMs + durationMs;
    const caller = async () => {
      while (time.nowMs < endMs) await this.make(client, 2_000);
    };
    await time.settle(Promise.all(Array.from({ length: callers }, caller)));
  }

  /** Waits for all calls. */
  settle(): Promise<unknown> {
    return this.#cluster.time.settle(Promise.all(this.#calls));
  }

  doneSince(ms: number): number {
    return this.doneAtMs.filter((each) => each >= ms).length;
  }
}

/** One node with a capacity of 1,000 calls per second. */
async function oneNode() {
  const cluster = new FakeCluster(['a']);
  cluster.node('a').workMs = 1;
  const client = await cluster.connect({ isHedging: false });
  return { cluster, client, tally: new Tally(cluster) };
}

describe('calls at 150% of node capacity', () => {
  it('complete at full capacity while the excess is rejected immediately', async () => {
    for (const timeoutMs of [100, 2_000, 4_000]) {
      const { cluster, client, tally } = await oneNode();
      await tally.load(client, 1_500, timeoutMs);
      const startMs = cluster.time.nowMs;
      await tally.load(client, 1_500, 2_000, timeoutMs);
      const done = tally.doneSince(startMs);
      assert.ok(done > 0.95 * 2_000, `${done} of 2,000 in 2 s, within ${timeoutMs} ms each`);
      await tally.settle();
      const { OVERLOADED: refused = 0, ...others } = tally.errors;
      assert.deepEqual([others, tally.uncertain, tally.slowestRefusalMs], [{}, 0, 0]);
      assert.ok(refused > 600, `${refused} refused`);
    }
  });

  it('complete even if the node keeps processing abandoned calls', async () => {
    const { cluster, client, tally } = await oneNode();
    cluster.node('a').workMs = 4;
    await tally.load(client, 400, 1_000, 100);
    const startMs = cluster.time.nowMs;
    await tally.load(client, 400, 2_000, 100);
    const done = tally.doneSince(startMs);
    assert.ok(done > 0.5 * 500, `${done} of 500 in 2 s`);
  });

  it('are rejected only when every replica is overloaded', async () => {
    const cluster = new FakeCluster();
    for (const node of cluster.nodes.values()) node.workMs = 4;
    const client = await cluster.connect({ isHedging: false });
    const tally = new Tally(cluster);
    await tally.load(client, 1_500, 1_000, 300);
    const startMs = cluster.time.nowMs;
    await tally.load(client, 1_500, 1_000, 300);
    const done = tally.doneSince(startMs);
    assert.ok(done > 0.9 * 1_000, `${done} of 1,000 in 1 s`);
  });

  it('all succeed again once the load drops', async () => {
    const { client, tally } = await oneNode();
    await tally.load(client, 1_500, 4_000);
    const { OVERLOADED: refused = 0 } = tally.errors;
    await tally.load(client, 500, 2_000);
    await tally.settle();
    assert.ok(refused > 0);
    const { OVERLOADED: refusedInAll = 0, ...others } = tally.errors;
    assert.ok(refusedInAll - refused < 20, `${refusedInAll - refused} refused afterwards`);
    assert.deepEqual(others, {});
  });
});

describe('writes at ten times the node capacity', () => {
  it('complete at full capacity and leave few outcomes unknown', async () => {
    const { cluster, client } = await oneNode();
    const puts: Promise<PromiseSettledResult<unknown>[]>[] = [];
    for (let ms = 0; ms < 1_600; ms += 10) {
      const put = (_: unknown, key: number) => client.put(key, 'x', { timeoutMs: 400 });
      puts.push(Promise.allSettled(Array.from({ length: 100 }, put)));
      await cluster.time.advance(10);
    }
    const outcomes = (await cluster.time.settle(Promise.all(puts))).flat();
    const done = outcomes.filter(({ status }) => status === 'fulfilled').length;
    const unknown = outcomes.filter((each) => 'reason' in each && each.reason.mayHaveApplied);
    assert.ok(done > 1_800 && unknown.length < 20, `${done} done, ${unknown.length} unknown`);
  });
});

describe('no call is rejected', () => {
  it('in a burst that can finish before the deadline', async () => {
    for (const [calls, timeoutMs] of [
      [1_900, 2_000],
      [9_500, 10_000],
    ] as const) {
      const { client, tally } = await oneNode();
      await tally.load(client, 500, 500);
      await tally.settle();
      for (let made = 0; made < calls; made++) void tally.make(client, timeoutMs);
      await tally.settle();
      assert.deepEqual(tally.errors, {});
    }
  });

  it('under closed-loop load that queues for less than half the timeout', async () => {
    const { client, tally } = await oneNode();
    await tally.callers(client, 800, 5_000);
    assert.deepEqual(tally.errors, {});
  });

  it('because of one slow node while others have capacity', async () => {
    const cluster = new FakeCluster();
    for (const node of cluster.nodes.values()) node.workMs = 0.5;
    cluster.node('a').workMs = 50;
    const client = await cluster.connect({ isHedging: false });
    const tally = new Tally(cluster);
    await tally.load(client, 3_000, 2_000);
    await tally.settle();
    assert.deepEqual(tally.errors, {});
  });

  it('after a slow node has recovered', async () => {
    const { cluster, client, tally } = await oneNode();
    cluster.node('a').workMs = 20;
    await tally.load(client, 500, 4_000);
    await tally.settle();
    assert.ok((tally.errors['OVERLOADED'] ?? 0) > 0);
    // The node still processes its backlog, including abandoned calls.
    await cluster.time.advance(10_000);
    cluster.node('a').workMs = 1;
    const later = new Tally(cluster);
    for (let made = 0; made < 1_500; made++) void later.make(client, 2_000);
    await later.settle();
    assert.deepEqual(later.errors, {});
  });
});

describe('a burst that cannot finish before the deadline', () => {
  it('completes in part, without sending calls that would be late', async () => {
    const { cluster, client, tally } = await oneNode();
    cluster.node('a').workMs = 0.25;
    for (let made = 0; made < 12_000; made++) void tally.make(client, 2_000);
    await tally.settle();
    assert.ok(tally.doneAtMs.length > 0.9 * 8_000, `${tally.doneAtMs.length} of 8,000 in 2 s`);
    const sent = cluster.node('a').calls.length;
    assert.ok(sent - tally.doneAtMs.length < 0.1 * 8_000, `${sent} sent`);
  });

  it('keeps the node busy with reads until the deadline, and no longer', async () => {
    const { cluster, client } = await oneNode();
    cluster.node('a').workMs = 0.5;
    const gets = Array.from({ length: 8_000 }, (_, key) => client.get(key));
    const outcomes = await cluster.time.settle(Promise.allSettled(gets));
    const done = outcomes.filter(({ status }) => status === 'fulfilled').length;
    assert.ok(done > 0.95 * 4_000, `${done} of 4,000 in 2 s`);
    const sent = cluster.node('a').calls.length;
    assert.ok(sent < 1.1 * 4_000, `${sent} sent`);
  });

  for (const isPipelining of [true, false]) {
    it(`leaves few outcomes unknown on a node that has become slow, pipelining ${isPipelining}`, async () => {
      for (const workMs of [1, 2, 5]) {
        const cluster = new FakeCluster(['a']);
        const client = await cluster.connect({ isPipelining });
        const burst = () => Array.from({ length: 3_000 }, (_, key) => client.put(key, 'x'));
        await cluster.time.settle(Promise.all(burst()));
        await cluster.time.advance(5_000);
        cluster.node('a').workMs = workMs;
        const outcomes = await cluster.time.settle(Promise.allSettled(burst()));
        const errors = outcomes.flatMap((each) =>
          'reason' in each ? [QuorateError.from(each.reason)] : [],
        );
        const unknown = errors.filter(({ mayHaveApplied }) => mayHaveApplied).length;
        assert.ok(unknown < 100, `${unknown} unknown at ${workMs} ms per call`);
        assert.ok(3_000 - errors.length > 1_500 / workMs, `${errors.length} failed`);
        assert.match(errors.at(-1)?.message ?? '', /^the call was not sent/);
      }
    });
  }
});

describe('an overload rejection', () => {
  it('states its cause and is immediate, except in a tight retry loop', async () => {
    const { cluster, client, tally } = await oneNode();
    await tally.load(client, 1_500, 4_000);
    for (let made = 0; made < 200; made++) void tally.make(client, 2_000);
    await cluster.time.advance(0);
    const errors: QuorateError[] = [];
    const tryForEver = async () => {
      while (errors.length < 5_000) {
        await client.get(7).catch((thrown: unknown) => errors.push(QuorateError.from(thrown)));
      }
    };
    void tryForEver();
    for (let turn = 0; turn < 50_000; turn++) await Promise.resolve();
    assert.ok(errors.length >= 900 && errors.length <= 1_000, `${errors.length} in one turn`);
    const [error] = errors;
    assert.deepEqual(
      [error?.code, error?.retryable, error?.mayHaveApplied],
      ['OVERLOADED', true, false],
    );
    assert.match(error?.message ?? '', /calls pending on a, which will take about \d+ ms/);
    await tally.settle();
    await cluster.time.until(() => errors.length >= 5_000);
  });
});
