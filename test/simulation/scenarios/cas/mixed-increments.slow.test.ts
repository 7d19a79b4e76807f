/** One counter whose callers use different options, so that they cannot all share a batch. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { ConditionalRequest } from '../../../../src/model/request.ts';
import { sampleOf } from '../../../support/long-suite.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster, textOf } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

type OptionsOf = (call: number) => Partial<ConditionalRequest>;

const key = 7;
const change = { kind: 'add', by: 1n } as const;
const defaults: OptionsOf = () => ({});
/** A round takes longer than an fsync, so calls with the shortest timeouts cannot succeed. */
const otherCallers: Readonly<Record<string, OptionsOf>> = {
  'a timeout of 50 ms': () => ({ timeoutMs: 50 }),
  'a timeout of 300 ms': () => ({ timeoutMs: 300 }),
  'a timeout of 10 s': () => ({ timeoutMs: 10_000 }),
  'a TTL': () => ({ change: { ...change, ttlMs: 3_600_000 } }),
  'the level ALL': () => ({ level: 'ALL' }),
  'request ids and a timeout of 50 ms': (call) => ({ requestId: `${call}`, timeoutMs: 50 }),
};

const disks: readonly { fsyncMs: number; seed: number; mayTimeOut?: boolean }[] = [
  { fsyncMs: 50, seed: testSeed },
  // Beyond the supported 50 ms, a busy key may time out, and does with about one seed in ten.
  // A fixed seed keeps what works there from getting worse. The other checks hold for any seed.
  { fsyncMs: 100, seed: 1 },
  ...(testSeed === 1 ? [] : [{ fsyncMs: 100, seed: testSeed, mayTimeOut: true }]),
];

/** Runs nine callers with the default options, and six others if given. Counts the calls of the nine. */
async function run(
  { fsyncMs, seed }: (typeof disks)[number],
  coordinators: number,
  other?: OptionsOf,
) {
  const random = new SeededRandom(seed);
  let flushMs = () => 1;
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 3,
    isDurable: true,
    flushMs: () => flushMs(),
  });
  flushMs = () => fsyncMs + (fsyncMs / 10) * random.fraction();
  const { names, time } = cluster;
  const endMs = time.nowMs + 8_000;
  const sums: string[] = [];
  const counts = { succeeded: 0, failed: 0 };
  let calls = 0;
  let uncertain = 0;
  const loop = async (optionsOf: OptionsOf) => {
    while (time.nowMs < endMs) {
      await time.sleep(200 * random.fraction());
      const node = random.pick(names.slice(0, coordinators));
      const result = await cluster
        .startWriteIf(node, key, change, optionsOf(calls++))
        .catch(QuorateError.from);
      const isError = result instanceof QuorateError;
      if (optionsOf === defaults) counts[isError ? 'failed' : 'succeeded']++;
      if (isError) {
        if (result.mayHaveApplied) uncertain++;
        continue;
      }
      assert.ok(result.isApplied && result.record.value);
      sums.push(textOf(result.record.value));
    }
  };
  const callers = [...Array(9).fill(defaults), ...Array(other ? 6 : 0).fill(other)];
  await time.settle(Promise.all(callers.map(loop)));
  assert.equal(new Set(sums).size, sums.length, 'no sum is returned twice');
  const excess = Number(await cluster.get('replica1', key)) - sums.length;
  assert.ok(excess >= 0 && excess <= uncertain, `${excess} unacknowledged increments counted`);
  return counts;
}

for (const disk of sampleOf(disks)) {
  for (const [through, coordinators] of Object.entries({ 'one node': 1, 'every node': 3 })) {
    describe(`increments through ${through}, while each fsync takes ${disk.fsyncMs} ms (seed ${disk.seed})`, () => {
      let alone: ReturnType<typeof run> | undefined;
      for (const [name, other] of Object.entries(otherCallers)) {
        it(`succeed and keep their batches beside callers with ${name}`, async () => {
          alone ??= run(disk, coordinators);
          const expected = (await alone).succeeded;
          const { succeeded, failed } = await run(disk, coordinators, other);
          if (!disk.mayTimeOut) assert.equal(failed, 0);
          // The other callers need rounds of their own.
          assert.ok(succeeded >= 0.55 * expected, `${succeeded} succeeded, and ${expected} alone`);
        });
      }
    });
  }
}
