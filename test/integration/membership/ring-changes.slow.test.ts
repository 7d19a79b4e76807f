import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { type ProcessCluster, runCli, startCluster, until } from '../../support/processes.ts';

const keys = Array.from({ length: 200 }, (_, index) => String(index));

/** Reads and writes until stopped. @returns the failures. */
async function useKeys(client: QuorateClient, mark: string, isOver: () => boolean) {
  const problems: string[] = [];
  for (let round = 0; !isOver(); round++) {
    for (const key of keys.filter((_, index) => index % 8 === round % 8)) {
      const text = `${mark} ${round}`;
      try {
        await client.put(`${mark}${key}`, text);
        const value = await client.get(`${mark}${key}`);
        if (value !== text) problems.push(`${key}: ${value}`);
      } catch (error: unknown) {
        problems.push(QuorateError.from(error).message);
      }
    }
  }
  return problems;
}

/** Runs `change` under load and checks that no call fails. */
async function underLoad(client: QuorateClient, change: () => Promise<void>): Promise<void> {
  let isOver = false;
  const users = ['u0-', 'u1-', 'u2-', 'u3-'].map((mark) => useKeys(client, mark, () => isOver));
  try {
    await change();
  } finally {
    isOver = true;
  }
  assert.deepEqual((await Promise.all(users)).flat(), []);
}

/** Creates and applies a ring plan through the CLI. */
async function carryOut(target: readonly string[], command: readonly string[]): Promise<void> {
  const plan = await runCli([...command, ...target]);
  const advice = `nothing was changed; to apply this plan, run: quorate ${command.join(' ')} --commit `;
  assert.ok(plan.stderr.includes(advice), plan.stderr);
  const [, id = ''] = /--commit (\w+)/.exec(plan.stderr) ?? [];
  const begun = await runCli([...command, '--commit', id, ...target]);
  assert.match(begun.stderr, /the change has begun/);
}

/**
 * Checks that a joining node stores the keys of its first tokens as soon as it is their replica.
 * After the change, the former replicas would hand off any key that it had failed to stream.
 */
async function checkBootstrap(cluster: ProcessCluster, node: string): Promise<void> {
  const client = cluster.client(node);
  const missing = new Set<string>();
  const isReplica = async () => {
    for (const { first, last, preferenceList } of (await client.describeCluster()).tokenRanges) {
      if (!preferenceList.includes(node)) continue;
      // Each key's index is its token.
      for (const key of keys.slice(first, last + 1)) missing.add(key);
    }
    return missing.size > 0;
  };
  await until(`${node} is a replica`, isReplica, 60_000);
  for await (const { key } of client.listEntries()) missing.delete(Buffer.from(key).toString());
  assert.deepEqual([...missing], []);
}

/** Waits until exactly its replicas store each key, and checks that the key is readable. */
async function checkKeys(cluster: ProcessCluster, nodes: readonly string[]): Promise<void> {
  const client = cluster.client('replica0');
  const replicas = new Map<string, string>();
  for (const key of keys) {
    replicas.set(key, [...(await client.locate(key)).preferenceList].sort().join());
  }
  const areHeld = async () => {
    const held = new Map<string, string[]>();
    for (const node of nodes) {
      for await (const { key } of cluster.client(node).listEntries()) {
        const text = Buffer.from(key).toString();
        held.set(text, [...(held.get(text) ?? []), node]);
      }
    }
    return keys.every((key) => held.get(key)?.sort().join() === replicas.get(key));
  };
  await until('each key is on exactly its replicas', areHeld, 30_000);
  // Read last, because a read repairs the replicas that lack the key.
  for (const key of keys) {
    const { value } = await client.get(key);
    assert.deepEqual(value, { kind: 'text', text: `value of ${key}` });
  }
}

describe('a ring that changes', () => {
  it('stays available and keeps all keys while one node joins and another leaves', async (context) => {
    const cluster = await startCluster({ isDurable: true });
    const user = await QuorateClient.connect(`quorate://${cluster.address('replica0')}`);
    try {
      const client = cluster.client('replica0');
      const isSettled = async () => (await client.describeCluster()).ringChange === undefined;
      for (const key of keys) await client.put(key, { kind: 'text', text: `value of ${key}` });
      const target = ['-s', cluster.address('replica1')];
      await underLoad(user, async () => {
        await cluster.join('replica4', 'replica2');
        const both = await runCli(['ring', 'join', 'replica4', 'replica5', ...target]);
        assert.match(both.stderr, /unexpected argument .*replica5/);
        await carryOut(target, ['ring', 'join', 'replica4']);
        const again = await runCli(['ring', 'move', '7', 'replica0', ...target]);
        assert.match(again.stderr, /another change is under way: join replica4/);
        const startMs = performance.now();
        await checkBootstrap(cluster, 'replica4');
        await until('the ring has changed', isSettled, 60_000);
        context.diagnostic(`joined in ${Math.round(performance.now() - startMs)} ms`);
      });
      await checkKeys(cluster, cluster.names.concat('replica4'));
      await underLoad(user, async () => {
        await carryOut(target, ['ring', 'leave', 'replica3']);
        const { stdout } = await runCli(['ring', 'status', '--watch', ...target]);
        assert.match(stdout, /replica3 has handed off all data and can be stopped\n$/);
        await cluster.stopNode('replica3');
      });
      await checkKeys(cluster, ['replica0', 'replica1', 'replica2', 'replica4']);
    } finally {
      await user.close();
      await cluster.stop();
    }
  });
});
