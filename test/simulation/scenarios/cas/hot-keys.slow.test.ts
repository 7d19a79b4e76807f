/**
 * Many conditional writes of one key. Increments that queue at a coordinator share one Paxos round, as
 * a batch; see docs/adr/0023-increment-batching.md.
 *
 * The tests count rounds by `version.number`. Each round that stores a record raises that number by
 * one, however many increments it carries. On a new key, the number in the last result is therefore
 * the count of successful rounds.
 */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { type Attempt, parseAttempt } from '../../../../src/model/attempt.ts';
import type { ConditionalRequest } from '../../../../src/model/request.ts';
import { formatVersion, parseExpectedVersion } from '../../../../src/model/version.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

const key = 7;
const nodes = ['replica0', 'replica1', 'replica2'];

/**
 * Increments the key by `by`, with `node` as the coordinator. Returns the caller's sum and version,
 * and the number of successful Paxos rounds since the key's creation or last plain put.
 */
async function add(
  cluster: SimulatedCluster,
  by: bigint,
  options: Partial<ConditionalRequest> = {},
  node = 'replica0',
) {
  const result = await cluster.startWriteIf(node, key, { kind: 'add', by }, options);
  assert.ok(result.isApplied && result.record.value);
  const { value, version } = result.record;
  return { sum: BigInt(textOf(value)), version: formatVersion(version), rounds: version.number };
}

describe('queued increments', () => {
  it('share a round, and each gets its own sum and version', async () => {
    const cluster = await SimulatedCluster.start();
    const results = await cluster.time.settle(
      Promise.all([1n, 10n, -3n, 0n, 100n].map((by) => add(cluster, by))),
    );
    assert.deepEqual(
      results.map(({ sum }) => sum),
      [1n, 11n, 8n, 8n, 108n],
    );
    // The first increment starts at once. The other four queue behind it and share the second round.
    assert.equal(results.at(-1)?.rounds, 2);
    const versions = results.map(({ version }) => version);
    // The versions are distinct and ascending. Only the last is current, so only it matches below.
    assert.deepEqual([...new Set(versions)].sort(), versions);
    for (const text of versions) {
      const version = parseExpectedVersion(text);
      assert.ok(version);
      const change = {
        kind: 'write',
        condition: { kind: 'version', version },
        value: textValue('0'),
      } as const;
      assert.equal(
        (await cluster.writeIf('replica1', key, change)).isApplied,
        text === versions.at(-1),
      );
    }
  });

  it('still share a round after a restart while a node is dead', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    cluster.kill('replica2');
    cluster.kill('replica0');
    await Promise.all([cluster.boot('replica0'), cluster.time.advance(3_000)]);
    const adds = Array.from({ length: 5 }, () => add(cluster, 1n));
    const results = await cluster.time.settle(Promise.all(adds));
    assert.equal(results.at(-1)?.rounds, 2);
  });

  it('fail individually where a partial sum overflows', async () => {
    const cluster = await SimulatedCluster.start();
    const max = 2n ** 63n - 1n;
    await cluster.put('replica0', key, String(max - 3n));
    const calls = [1n, 1n, 5n, -5n].map((by) =>
      add(cluster, by).then(
        ({ sum }) => max - sum,
        ({ code }) => code,
      ),
    );
    // Each outcome is the sum's distance from the maximum, or an error code. Only adding 5 overflows.
    assert.deepEqual(await cluster.time.settle(Promise.all(calls)), [2n, 1n, 'NOT_A_NUMBER', 6n]);
  });

  it('do not overtake another conditional write', async () => {
    const cluster = await SimulatedCluster.start();
    const reset = {
      kind: 'write',
      condition: { kind: 'present' },
      value: textValue('100'),
    } as const;
    const calls = [
      add(cluster, 1n),
      add(cluster, 1n),
      cluster.startWriteIf('replica0', key, reset),
      add(cluster, 1n),
    ];
    await cluster.time.settle(Promise.all(calls));
    // The last increment follows the reset. Had it joined the earlier batch, the value would be 100.
    assert.equal(await cluster.get('replica1', key), '101');
  });

  it('are applied exactly once when retried with their attempts under partitions', async () => {
    // Retries of increments that were part of a batch. Too few would leave that path untested.
    let batchRetries = 0;
    for (let seed = testSeed; seed < testSeed + 12; seed++) {
      const cluster = await SimulatedCluster.start({ nodes: 3, seed });
      const random = new SeededRandom(seed);
      // The sum that each acknowledged increment returned.
      const sums: bigint[] = [];
      // Increments that may have been applied, but whose error has no attempt to retry with.
      let unknown = 0;
      let isRunning = true;
      const callers = Array.from({ length: 24 }, async () => {
        // Identifies the failed increment's proposal, so that a retry cannot apply it twice.
        let attempt: Attempt | undefined;
        while (isRunning || attempt !== undefined) {
          if (attempt?.share) batchRetries++;
          try {
            sums.push(
              (await add(cluster, 1n, { attempt, timeoutMs: 150 }, random.pick(nodes))).sum,
            );
            attempt = undefined;
          } catch (error) {
            assert.ok(error instanceof QuorateError, String(error));
            attempt = parseAttempt(String(error.details['attempt']));
            if (error.mayHaveApplied && attempt === undefined) unknown++;
          }
          await new Promise<void>((resolve) =>
            cluster.time.at(cluster.time.nowMs + 1 + random.below(5), resolve),
          );
        }
      });
      for (let fault = 0; fault < 5; fault++) {
        await cluster.time.advance(100 + random.below(50));
        cluster.network.isolate(random.pick(nodes));
        await cluster.time.advance(200);
        cluster.network.heal();
      }
      isRunning = false;
      await cluster.time.settle(Promise.all(callers));
      // The counter must include each acknowledged increment once, and each unknown one at most once.
      const total = Number((await cluster.time.settle(add(cluster, 0n))).sum);
      assert.equal(new Set(sums).size, sums.length, `seed ${seed}: a sum was returned twice`);
      assert.ok(
        total >= sums.length && total <= sums.length + unknown,
        `seed ${seed}: ${total} after ${sums.length}`,
      );
    }
    assert.ok(batchRetries > 20, `only ${batchRetries} retries of batch members`);
  });
});

describe('an overloaded key', () => {
  it('sheds writes that cannot meet their deadline instead of leaving them uncertain', async () => {
    const cluster = await SimulatedCluster.start();
    const calls: Promise<string>[] = [];
    // 4,000 increments a second. A request ID prevents batching, so each needs its own round.
    for (let sent = 0; sent < 2_000; sent++) {
      const call = add(cluster, 1n, { requestId: `r${sent}`, timeoutMs: 100 });
      calls.push(
        call.then(
          () => 'applied',
          ({ mayHaveApplied }) => (mayHaveApplied ? 'uncertain' : 'shed'),
        ),
      );
      await cluster.time.advance(0.25);
    }
    const outcomes = await cluster.time.settle(Promise.all(calls));
    // `shed` failed and was certainly not applied; `uncertain` failed but may have been applied.
    // Only the steady state is checked, without the start and the end of the overload.
    assert.deepEqual(new Set(outcomes.slice(1_000, 1_900)), new Set(['applied', 'shed']));
  });
});
