/** `npm run release:check -- arm64`: an emulated arm64 node in a cluster with two x64 nodes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { outputOf } from '../../support/cli/installation.ts';
import { type ProcessCluster, startCluster, temporaryFolder } from '../../support/processes.ts';
import { installEmulatedBuild } from './emulated-build.ts';

const arm = 'replica0';
const peers = ['replica1', 'replica2'] as const;
const skip = `${process.platform} ${process.arch}` !== 'linux x64' && 'needs Linux on x64';

describe('an arm64 node beside two x64 nodes', { skip, timeout: 300_000 }, () => {
  const folder = temporaryFolder();
  const written = new Map<string, string>();
  let cluster: ProcessCluster;
  let isEmulated = true;

  const clientOf = (node: string) => cluster.client(node, { timeoutMs: 30_000 });

  async function put(node: string, key: string, text: string): Promise<void> {
    await clientOf(node).put(key, { kind: 'text', text }, { consistency: 'ALL' });
    written.set(key, text);
  }

  async function assertWritten(node: string, consistency: 'ONE' | 'ALL'): Promise<void> {
    const client = clientOf(node);
    for (const [key, text] of written)
      assert.deepEqual((await client.get(key, { consistency })).value, { kind: 'text', text }, key);
  }

  /** Kills all nodes while the arm64 node has an acknowledged write in its journal only. */
  async function killBeforeCheckpoint(): Promise<void> {
    for (let attempt = 0; attempt < 5; attempt++) {
      const marker = `journaled value ${written.size}`;
      await put(peers[0], marker, marker);
      await Promise.all(cluster.names.map((node) => cluster.kill(node)));
      if (!readFileSync(join(cluster.directory(arm), 'data.mdb')).includes(marker)) return;
      await cluster.start();
    }
    assert.fail('a checkpoint preceded every kill');
  }

  before(async () => {
    const { execPath, program } = await installEmulatedBuild(folder.path);
    assert.equal(await outputOf(folder.path, [execPath, '--print', 'process.arch']), 'arm64');
    const onArm = (path: string) => (node: string) =>
      node === arm && isEmulated ? path : undefined;
    const builds = { programOf: onArm(program), execPathOf: onArm(execPath) };
    cluster = await startCluster({ nodes: 3, isDurable: true, ...builds });
  });
  after(async () => {
    await cluster?.stop();
    folder.remove();
  });

  it('coordinates and stores plain and conditional writes', async () => {
    for (const node of cluster.names) {
      for (const length of [1, 100, 5_000, 200_000])
        await put(node, `${node}:${length}`, 'é'.repeat(length));
      const client = clientOf(node);
      const { version } = await client.get('shared');
      const outcome = await client.putIf(
        'shared',
        { kind: 'text', text: node },
        version || undefined,
      );
      assert.equal(outcome.applied, true);
      written.set('shared', node);
    }
    for (const node of cluster.names) await assertWritten(node, 'ALL');
  });

  it('recovers its journal after a kill, without its peers', async () => {
    await killBeforeCheckpoint();
    await cluster.restart(arm);
    await assertWritten(arm, 'ONE');
  });

  it('leaves a database and a journal that open on x64', async () => {
    await Promise.all(peers.map((node) => cluster.restart(node)));
    await cluster.untilMet();
    await killBeforeCheckpoint();
    isEmulated = false;
    await cluster.restart(arm);
    await assertWritten(arm, 'ONE');
  });
});
