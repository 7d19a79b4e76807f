import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { CoordinatorPool, type PoolClient } from '../../../../src/cli/backup/coordinator-pool.ts';
import type { DescribedCluster } from '../../../../src/client/transport/responses.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const restore = { asNew: false, overwrite: false, dryRun: false };
const asNew = { ...restore, asNew: true };
const hang = () => new Promise<never>(() => undefined);
const fail = (mayHaveApplied: boolean) => () =>
  Promise.reject(new QuorateError('CONNECTION_FAILED', { mayHaveApplied }));

function answerOf(node: string, changes: object = {}, member: object = {}): DescribedCluster {
  const nodes = ['a', 'b', 'c'].map((name) => ({
    name,
    liveness: 'up',
    version: '0.3.0',
    ...member,
  }));
  const answer = { node, nodes, clusterId: 'one', status: 'ready', clock: 'agrees', ...changes };
  return answer as unknown as DescribedCluster;
}

/** A pool of the nodes a, b and c whose probes have had time to finish. */
async function openPool(overrides: Readonly<Record<string, Partial<PoolClient>>> = {}) {
  const time = new SimulatedTime();
  const stored: string[] = [];
  const closed: string[] = [];
  const open = (name: string): PoolClient => ({
    connect: async () => undefined,
    describeCluster: async () => answerOf(name),
    importEntries: async () => {
      stored.push(name);
      return ['stored'];
    },
    destroy: () => void closed.push(name),
    ...overrides[name],
  });
  const clock = new SimulatedHost(time);
  const pool = new CoordinatorPool({ clock, first: open('a'), open }, ['b', 'c']);
  /** Sends batches one after another, and returns the nodes that stored them. */
  const send = async (batches: number, mode = restore): Promise<string> => {
    for (let batch = 0; batch < batches; batch++) await pool.importEntries([], mode);
    return stored.splice(0).sort().join('');
  };
  await send(2);
  await new Promise((resolve) => setImmediate(resolve));
  return { pool, send, closed, time };
}

/** Stores some batches and refuses the rest. */
function refuseAfter(batches: number): PoolClient['importEntries'] {
  let left = batches;
  return async () => (left-- > 0 ? ['stored'] : fail(false)());
}

describe('the coordinators of an import', () => {
  it('share the batches, and only the additional ones are closed', async () => {
    const { pool, send, closed } = await openPool();
    assert.equal(await send(6), 'aabbcc');
    pool.close();
    assert.deepEqual(closed, ['b', 'c']);
  });

  const describing = (changes: object, member?: object) => ({
    describeCluster: async () => answerOf('b', changes, member),
  });
  const unusable: Readonly<Record<string, Partial<PoolClient>>> = {
    'is unreachable': { connect: fail(false) },
    'hangs while connecting': { connect: hang },
    'hangs when probed': { describeCluster: hang },
    'is in another cluster': describing({ clusterId: 'two' }),
    'runs another release': describing({}, { version: '0.2.0' }),
    'reports no release': describing({}, { version: undefined }),
    'is draining': describing({ status: 'draining' }),
    'has a skewed clock': describing({ clock: 'apart' }),
    'is partitioned': describing({}, { liveness: 'down' }),
    'is the first node under another address': describing({ node: 'a' }),
  };
  for (const [problem, b] of Object.entries(unusable)) {
    it(`exclude a node that ${problem}`, async () => {
      assert.equal(await (await openPool({ b })).send(4), 'aacc');
    });
  }

  it('are limited to the first node if its cluster ID is unknown', async () => {
    const anonymous = (name: string) => ({
      describeCluster: async () => answerOf(name, { clusterId: '' }),
    });
    for (const a of [anonymous('a'), { describeCluster: hang }, { describeCluster: fail(false) }]) {
      assert.equal(await (await openPool({ a, b: anonymous('b') })).send(3), 'aaa');
    }
  });

  it('drop a node that refuses a batch, which the first node then stores', async () => {
    const { send } = await openPool({ b: { importEntries: fail(false) } });
    assert.equal(await send(3), 'aac');
    assert.equal(await send(4), 'aacc');
  });

  it('resend exported records that may have been applied', async () => {
    assert.equal(await (await openPool({ b: { importEntries: fail(true) } })).send(3), 'aac');
  });

  it('do not let a refusal of the first node hide an uncertain batch', async () => {
    const { pool } = await openPool({
      a: { importEntries: refuseAfter(2) },
      b: { importEntries: fail(true) },
      c: { importEntries: fail(true) },
    });
    const errors = [1, 2].map(() =>
      pool.importEntries([], restore).catch((error) => error.mayHaveApplied),
    );
    assert.deepEqual(await Promise.all(errors), [false, true]);
  });

  it('are limited to the first node for new writes, which cannot be retried', async () => {
    const { send } = await openPool();
    for (const overwrite of [false, true]) {
      assert.equal(await send(3, { ...asNew, overwrite }), 'aaa');
      assert.equal(await send(3, { ...asNew, overwrite, dryRun: true }), 'abc');
    }
  });

  it('resend an idempotent batch to the first node if its node stops responding', async () => {
    const { pool, send, time } = await openPool({ b: { importEntries: hang } });
    const batches = [1, 2, 3].map(() => pool.importEntries([], restore));
    await time.advance(2_001);
    await Promise.all(batches);
    assert.equal(await send(0), 'aac');
  });

  it('avoid a node that is still busy', async () => {
    const { pool, send, time } = await openPool({ b: { importEntries: hang } });
    for (let batch = 0; batch < 3; batch++) void pool.importEntries([], restore);
    await time.advance(1_000);
    assert.equal(await send(4), 'aaaccc');
  });
});
