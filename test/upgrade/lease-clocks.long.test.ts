/** Leases across clock steps and TTL changes on real nodes, with the client and the nodes of release fbc268d. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { clientCommands } from '../../src/cli/commands/client-commands.ts';
import { QuorateClient } from '../../src/client/index.ts';
import type { HeldLock } from '../../src/client/recipes/lease.ts';
import { runLine } from '../support/cli/run-line.ts';
import { freePorts, ProcessCluster, until } from '../support/processes.ts';
import { releaseProgram, skipWithoutRelease } from './release-build.ts';

const oldProgram = () => releaseProgram('fbc268d');
const rolledBack = new Set<string>();
const programOf = (node: string) => (rolledBack.has(node) ? oldProgram() : undefined);
let cluster: ProcessCluster;
const targetOf = (nodes: readonly string[]) =>
  `quorate://${nodes.map((node) => cluster.address(node)).join()}`;

/** Tries to take a lease through one node. @returns whether it was granted. */
async function take(node: string, key: string): Promise<boolean> {
  const url = `http://${cluster.address(node)}/v1/keys/${key}?ttl=30s`;
  let status = 0;
  await until(`${node} decides`, async () => {
    ({ status } = await fetch(url, {
      method: 'PUT',
      headers: { 'if-none-match': '*' },
      body: '2',
    }));
    return status < 500;
  });
  return status !== 412;
}

describe('a lock of the 0.2.0 client', { skip: skipWithoutRelease('fbc268d') }, () => {
  let client: QuorateClient;
  let lock: HeldLock;

  before(async () => {
    cluster = new ProcessCluster({ isDurable: true, programOf }, await freePorts(3));
    await cluster.start();
    const old: { QuorateClient: typeof QuorateClient } = await import(
      new URL('../client/index.js', pathToFileURL(oldProgram())).href
    );
    client = await old.QuorateClient.connect(targetOf(cluster.names));
    lock = await new Promise((resolve, reject) => {
      const hold = (held: HeldLock) => {
        resolve(held);
        return once(held.signal, 'abort');
      };
      client.lock('report', hold).catch(reject);
    });
  });
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  it('is kept across a forward step and a restart', async () => {
    const { version } = await client.getEntry('lock:report');
    await cluster.stopNode('replica2');
    for (const node of cluster.names) cluster.skew(node, 3_600_000);
    await cluster.restart('replica2');
    await until('the lease is renewed', async () => {
      for (const node of cluster.names) assert.equal(await take(node, 'lock:report'), false, node);
      await sleep(200);
      return (await client.getEntry('lock:report')).version !== version;
    });
    assert.equal(lock.signal.aborted, false);
    const current = await QuorateClient.connect(targetOf(cluster.names));
    const waiting = current.lock('report', { signal: AbortSignal.timeout(500) }, () => {});
    await assert.rejects(waiting, { code: 'CANCELLED' });
    await current.close();
  });

  it('is kept while the nodes roll back', async () => {
    for (const node of ['replica0', 'replica1']) {
      await cluster.stopNode(node);
      rolledBack.add(node);
      await cluster.restart(node);
      await cluster.untilMet();
      for (const each of cluster.names) assert.equal(await take(each, 'lock:report'), false, each);
    }
    assert.equal(lock.signal.aborted, false);
  });

  // These use the nodes that the previous test rolled back.
  describe('beside current programs on a 0.2.0 node', () => {
    const options = { coordinator: 'replica0', timeoutMs: 20_000 };

    for (const type of ['text/plain', 'application/json', 'application/octet-stream']) {
      it(`the client and the CLI change the TTL of ${type}`, async (context) => {
        const server = cluster.address('replica0');
        const current = await QuorateClient.connect(targetOf(['replica0']), options);
        context.after(() => current.close());
        const expire = (ttl: string) =>
          runLine(clientCommands, `expire ${type} ${ttl}`, { server, timeout: '20s' });
        assert.equal(await current.expire(type, 600_000), false);
        assert.equal((await expire('1h')).code, 1);
        const body = '{"id": 12345678901234567890, "price": 1.10}';
        const url = `http://${server}/v1/keys/${type}`;
        await fetch(url, { method: 'PUT', headers: { 'content-type': type }, body });
        for (const [change, expires] of [
          [() => current.expire(type, 600_000), true],
          [() => expire('never'), false],
          [() => expire('1h'), true],
          [() => current.expire(type, Infinity), false],
        ] as const) {
          await change();
          const stored = await fetch(url);
          assert.equal(await stored.text(), body);
          assert.ok(stored.headers.get('content-type')?.startsWith(type));
          assert.equal(stored.headers.has('quorate-expire-time'), expires);
        }
      });
    }

    it('the CLI lists locks, and names the version that the new calls need', async (context) => {
      const settings = { server: cluster.address('replica0'), timeout: '20s' };
      const current = await QuorateClient.connect(targetOf(['replica0']), options);
      context.after(() => current.close());
      const listed = await current.lock('listed', () =>
        runLine(clientCommands, 'locks listed', settings),
      );
      assert.match(JSON.stringify(listed), /lock +listed +\S+:\d+ /);
      for (const method of ['LockService/Acquire', 'LockService/Renew', 'KeyValueService/Expire']) {
        const refused = runLine(clientCommands, `rpc ${method}`, settings);
        await assert.rejects(refused, /needs Quorate 0\.3\.0 or later/);
      }
    });

    it('an expiry time becomes a TTL', async (context) => {
      const current = await QuorateClient.connect(targetOf(['replica0']), options);
      context.after(() => current.close());
      await current.put('absolute', 'x', { expireTimeMs: Date.now() + 600_000 });
      const { writeTimeMs = 0, expireTimeMs = 0 } = await current.getEntry('absolute');
      assert.ok(Math.abs(expireTimeMs - writeTimeMs - 600_000) < 5_000);
    });
  });
});
