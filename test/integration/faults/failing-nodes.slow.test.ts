import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import {
  errnos,
  failingCall,
  unmount,
  whyNoShim,
  whyNotMounted,
} from '../../support/disk/failing-calls.ts';
import {
  type CliProcess,
  freePorts,
  ProcessCluster,
  startNode,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';

const folder = temporaryFolder();
after(folder.remove);

/**
 * Writes one key repeatedly and triggers a disk failure partway through.
 *
 * @returns the last acknowledged write and the final error.
 */
async function putUntilFailure(client: NodeClient, failDisk: () => void) {
  let acknowledged = 0;
  for (;;) {
    if (acknowledged === putsBefore) failDisk();
    try {
      await client.put('key', { kind: 'text', text: `${acknowledged + 1}` });
      acknowledged += 1;
    } catch (error: unknown) {
      return { acknowledged, error: QuorateError.from(error) };
    }
  }
}

const putsBefore = 20;

describe('a node whose disk fails', () => {
  const shim = join(folder.path, 'shim.so');
  const skip = whyNoShim(shim);

  for (const call of ['fdatasync', 'pwrite']) {
    it(`with EIO from ${call} exits immediately and keeps all acknowledged writes`, {
      skip,
    }, async (test) => {
      const path = temporaryFolder();
      const started: CliProcess[] = [];
      test.after(async () => {
        await Promise.all(started.map((node) => node.kill()));
        path.remove();
      });
      const [port = 0] = await freePorts(1);
      const flag = join(path.path, 'flag');
      const options = {
        name: 'replica0',
        port,
        replicasFile: writeReplicas(path.path, [port]),
        args: [`--data-dir=${join(path.path, 'data')}`],
      };
      const env = failingCall(shim, flag, call, errnos.EIO);
      const node = await startNode({ ...options, env });
      started.push(node);
      const client = new NodeClient(`127.0.0.1:${port}`);
      test.after(() => client.close());
      const { acknowledged, error } = await putUntilFailure(client, () => writeFileSync(flag, ''));
      assert.equal(error.mayHaveApplied, true);
      assert.deepEqual(await node.exited, { code: 6, signal: null }, node.stderr);
      assert.match(node.stderr, /the disk has failed/);
      rmSync(flag);
      const again = await startNode(options);
      started.push(again);
      const { value } = await client.get('key');
      const held = value?.kind === 'text' ? Number(value.text) : 0;
      assert.ok(acknowledged >= putsBefore, `only ${acknowledged} puts were acknowledged`);
      assert.ok(held === acknowledged || held === acknowledged + 1, `${held}, ${acknowledged}`);
    });
  }
});

describe('a node whose disk is full', async () => {
  const cluster = new ProcessCluster({ nodes: 3, isDurable: true }, await freePorts(3));
  const directory = cluster.directory('replica0');
  const skip = whyNotMounted(directory, 10);
  after(async () => {
    if (!skip) unmount(directory);
    await cluster.stop();
  });

  it('does not block writes, serves reads, and catches up once space is freed', {
    skip,
  }, async () => {
    await cluster.start();
    const ballast = join(directory, 'ballast');
    // Several hints come at once, and LMDB needs room for all of them before it frees any.
    writeFileSync(ballast, new Uint8Array(2 * 1024 * 1024));
    const client = cluster.client('replica1');
    const text = 'x'.repeat(50_000);
    const put = (key: string) => client.put(key, { kind: 'text', text }, { explain: true });
    const stateOf = async (key: string) =>
      (await put(key)).explanation?.replicas.find(({ node }) => node === 'replica0')?.state;
    let keys = 0;
    await until('the disk is full', async () => (await stateOf(`key${keys++}`)) === 'down');
    assert.ok(keys > 10, `only ${keys} keys fitted`);
    assert.equal(cluster.node('replica0').exit, undefined);
    const own = cluster.client('replica0');
    for (let key = 0; key < keys; key++) {
      const { value } = await own.get(`key${key}`);
      assert.equal(value?.kind === 'text' && value.text, text, `key${key}`);
    }
    rmSync(ballast);
    await until('it takes writes again', async () => (await stateOf('after')) !== 'down');
    const hasAll = async () => (await own.describeCluster()).entries === keys + 1;
    // Peers retry hint delivery every 10 s.
    await until('it has all it missed', hasAll, 20_000);
  });
});
