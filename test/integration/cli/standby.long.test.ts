/** "Promote a standby" in docs/operate/backup.md. */
import assert from 'node:assert/strict';
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { startCluster } from '../../support/processes.ts';
import {
  deleteRoot,
  skipWithoutZookeeper,
  startZookeeper,
} from '../../support/zookeeper/zookeeper.ts';

const locks = ['imported', 'absent', 'own'];
const tokenOf = (client: QuorateClient, name: string) => client.lock(name, ({ token }) => token);

async function run(line: string): Promise<string> {
  const { code, stderr } = await runLine(allCommands, line);
  assert.equal(code, 0, stderr);
  return stderr;
}

/** Runs the old cluster and exports it. @returns its highest token, which is later than the export. */
async function runPrimary(file: string): Promise<string> {
  const primary = await TestCluster.start({ nodes: 1 });
  try {
    const client = await primary.connect({ timeoutMs: 20_000 });
    await tokenOf(client, 'imported');
    await run(`export ${file} -s ${primary.address('replica0')}`);
    // A forced release gives later tokens the current time.
    await client.delete('lock:imported');
    return await tokenOf(client, 'imported');
  } finally {
    await primary.stop();
  }
}

async function checkPromotion(t: TestContext, args: readonly string[]): Promise<void> {
  const standby = await startCluster({ nodes: 3, isDurable: true, args });
  t.after(() => standby.stop());
  const { names } = standby;
  const path = (name: string) => join(standby.folder.path, `backup-${name}`);
  const address = standby.address('replica0');
  const client = await QuorateClient.connect(`quorate://${address}`, { timeoutMs: 20_000 });
  t.after(() => client.close());
  const highest = await runPrimary(path('export'));
  assert.match(await run(`import ${path('export')} -s ${address}`), /Promote a standby/);
  assert.ok((await tokenOf(client, 'own')) < highest);

  for (const name of names) await run(`snapshot ${path(name)} -s ${standby.address(name)}`);
  await Promise.all(names.map((name) => standby.stopNode(name)));
  const [, root] = args;
  if (root !== undefined) await deleteRoot(root);
  for (const name of names) {
    rmSync(standby.directory(name), { recursive: true });
    renameSync(path(name), standby.directory(name));
  }
  await Promise.all(names.map((name) => standby.restart(name, '--restore')));
  for (const lock of locks) assert.ok((await tokenOf(client, lock)) > highest, lock);
}

describe('a promoted standby', { concurrency: true }, () => {
  it('issues higher fencing tokens than the old cluster', (t) => checkPromotion(t, []));

  const skip = skipWithoutZookeeper();
  it('issues higher fencing tokens with ZooKeeper', { skip }, async (t) => {
    const zookeeper = await startZookeeper();
    try {
      await checkPromotion(t, ['--zookeeper', `${zookeeper?.address}/standby`]);
    } finally {
      t.after(() => zookeeper?.stop());
    }
  });
});
