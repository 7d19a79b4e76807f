/** What the typed client reports if a transaction's coordinator fails, with and without a receipt. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError, type TransactOptions } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

const receipt = { prefix: 'receipt:' };
/** Longer than an undisturbed transaction, so that a fault at each millisecond hits every step. */
const transactionMsMax = 30;

/** Calls `fault` with the coordinator of the first transaction, `delayMs` after the client has sent it. */
async function start(delayMs: number, fault: (node: string) => void) {
  const cluster = await SimulatedCluster.start({ isDurable: true });
  const { time } = cluster;
  const host = new SimulatedHost(time);
  const counts = { sent: 0, runs: 0 };
  class Faulty extends SimulatedConnection {
    readonly #node: string;
    constructor(node: string) {
      super(cluster, node);
      this.#node = node;
    }
    override call(...args: Parameters<SimulatedConnection['call']>) {
      if (counts.sent++ === 0) time.at(time.nowMs + delayMs, () => fault(this.#node));
      return super.call(...args);
    }
  }
  const client = await time.settle(connectClient(cluster, {}, host, (node) => new Faulty(node)));
  await time.advance(100);
  /** Adds 1 to two keys. @returns the error, if any. */
  const add = (options?: TransactOptions) => {
    const adding = client.transaction(async (tx) => {
      counts.runs++;
      for (const key of ['a', 'z']) tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1);
    }, options);
    return time.settle(adding.then(() => undefined, QuorateError.from));
  };
  const values = () => time.settle(client.getMany(['a', 'z'], { timeoutMs: 10_000 }));
  const receipts = async () => {
    const listed = await time.settle(Array.fromAsync(client.list<string>(receipt)));
    for (const { expireTimeMs = 0 } of listed)
      assert.ok(Math.abs(expireTimeMs - host.realtimeMs() - 3_600_000) < 60_000);
    return listed.map(({ value }) => value).sort();
  };
  return { cluster, host, client, counts, add, values, receipts };
}

describe('a transaction with a receipt', () => {
  for (const fault of ['killed', 'frozen'] as const) {
    it(`applies at most once and says which, whenever its coordinator is ${fault}`, async () => {
      const seen = new Set<string>();
      for (let delayMs = 0; delayMs <= transactionMsMax; delayMs++) {
        let thaw = (): void => undefined;
        const { cluster, counts, add, values, receipts } = await start(delayMs, (node) => {
          if (fault === 'killed') return cluster.kill(node);
          cluster.host(node).pause();
          thaw = () => cluster.host(node).resume();
        });
        const startMs = cluster.time.nowMs;
        const error = await add({ receipt, timeoutMs: 4_000 });
        assert.ok(cluster.time.nowMs - startMs <= 4_000);
        // An attempt on a frozen node uses up the time for retries.
        if (error !== undefined) assert.deepEqual([fault, error.mayHaveApplied], ['frozen', false]);
        thaw();
        await cluster.time.advance(2_000);
        const expected = error === undefined ? 1 : undefined;
        assert.deepEqual(await values(), [expected, expected], `after ${delayMs} ms`);
        assert.equal(counts.runs, 1);
        seen.add(String(await receipts()));
      }
      const cancelled = fault === 'killed' ? 'applied,cancelled' : 'cancelled';
      assert.deepEqual(seen, new Set([cancelled, 'applied']));
    });
  }

  it('applies once if a cancelled attempt reaches its coordinator after the retry', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const { time } = cluster;
    let late: Promise<unknown> | undefined;
    class Delaying extends SimulatedConnection {
      override call(...args: Parameters<SimulatedConnection['call']>) {
        if (late !== undefined) return super.call(...args);
        late = time.sleep(1_000).then(() => super.call(...args));
        return Promise.reject(new QuorateError('CONNECTION_FAILED', { mayHaveApplied: true }));
      }
    }
    const open = (node: string) => new Delaying(cluster, node);
    const client = await time.settle(connectClient(cluster, {}, new SimulatedHost(time), open));
    assert.ok((await time.settle(client.transact([{ key: 'a', put: 1 }], { receipt }))).applied);
    await time.settle(client.put('a', 2));
    assert.partialDeepStrictEqual(await time.settle(late ?? assert.fail()), { applied: false });
    assert.equal(await time.settle(client.get('a')), 2);
  });

  it('has no versions if its receipt supplied the outcome, and otherwise one for each step', async () => {
    const lengths = new Set<number>();
    for (let delayMs = 0; delayMs <= transactionMsMax; delayMs += 2) {
      const { cluster, client } = await start(delayMs, (node) => cluster.kill(node));
      const outcome = await cluster.time.settle(
        client.transact([{ key: 'a', put: 1 }], { receipt }),
      );
      assert.ok(outcome.applied);
      lengths.add(outcome.versions.length);
    }
    assert.deepEqual(lengths, new Set([0, 1]));
  });

  it('stays unknown and names its receipt if the check fails too', async () => {
    const { cluster, add } = await start(5, () => {
      for (const node of cluster.names) cluster.kill(node);
    });
    const error = await add({ receipt });
    assert.equal(error?.mayHaveApplied, true);
    assert.match(String(error.details['receipt']), /^receipt:[0-9a-f]{32}$/);
  });

  it('stays unknown if its receipt may have expired before the check', async () => {
    const { cluster, host, counts, add } = await start(3, (node) => {
      // A suspended machine's monotonic clock stands still.
      host.skewMs += 3_600_000;
      cluster.kill(node);
    });
    assert.equal((await add({ receipt }))?.mayHaveApplied, true);
    assert.equal(counts.sent, 1);
  });

  it('stays unknown if its signal is aborted during the commit', async () => {
    const controller = new AbortController();
    const { add } = await start(3, () => controller.abort());
    const error = await add({ receipt, signal: controller.signal });
    assert.deepEqual([error?.code, error?.mayHaveApplied], ['CANCELLED', true]);
  });

  it('counts its receipt towards the limit of 64 keys', async () => {
    const { cluster, client } = await start(0, () => undefined);
    const steps = Array.from({ length: 64 }, (_, key) => ({ key, put: key }));
    await assert.rejects(client.transact(steps, { receipt }), /65 steps/);
    assert.ok((await cluster.time.settle(client.transact(steps))).applied);
  });
});

describe('a transaction without a receipt', () => {
  it('is neither resent nor rerun after its coordinator is killed or frozen', async () => {
    for (const fault of ['kill', 'pause'] as const) {
      const { cluster, counts, add } = await start(5, (node) =>
        fault === 'kill' ? cluster.kill(node) : cluster.host(node).pause(),
      );
      assert.equal((await add())?.mayHaveApplied, true);
      assert.deepEqual(counts, { sent: 1, runs: 1 });
    }
  });

  it('moves to another node if it only checks', async () => {
    const { cluster, client, counts } = await start(2, (node) => cluster.kill(node));
    assert.ok((await cluster.time.settle(client.transact([{ key: 'a', ifAbsent: true }]))).applied);
    assert.equal(counts.sent, 2);
  });

  it('moves to another node if its coordinator has refused it', async () => {
    const { cluster, counts, add, values } = await start(0, (node) =>
      cluster.engine(node).parts.coordinator.accept(false),
    );
    assert.equal(await add(), undefined);
    assert.deepEqual([counts, await values()], [{ sent: 2, runs: 1 }, [1, 1]]);
  });
});
