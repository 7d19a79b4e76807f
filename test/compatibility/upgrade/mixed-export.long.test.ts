/** While a cluster has nodes of 1.0.2, an export holds one instant or fails with the way out. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { exitCodes } from '../../../src/cli/framework/exit-code.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { CliProcess, freePorts, runCli } from '../../support/processes.ts';
import { duringNextExport, salesIn, TicketSales } from '../../support/workloads/ticket-sales.ts';
import { releaseProgram, skipWithoutRelease } from './release-build.ts';
import { lastOfVersion1 as release, UpgradeCluster } from './upgrade-cluster.ts';

const skip = skipWithoutRelease(release.commit);

describe(`an export in a cluster with nodes of ${release.version}`, { skip }, () => {
  let cluster: UpgradeCluster;
  let sales: TicketSales;
  const oldNodes: CliProcess[] = [];
  const path = (name: string) => join(cluster.folder.path, name);
  const exportTo = (name: string, node: string, ...flags: readonly string[]) =>
    runLine(allCommands, ['export', path(name), '-s', cluster.address(node), ...flags].join(' '));
  const runOld = async (...words: readonly string[]) => {
    const command = new CliProcess(words, { program: releaseProgram(release.commit), input: '' });
    assert.equal((await command.exited).code, exitCodes.ok, command.stderr);
  };
  const restartAs = async (node: string, build: 'old' | 'new') => {
    await cluster.stopNode(node);
    await cluster.restartAs(node, build);
    if (build === 'old') oldNodes.push(cluster.node(node));
    await cluster.untilMet();
  };
  const assertOnlyLive = async (name: string, node: string, message: RegExp) => {
    for (const output of [path(name), '-']) {
      const { code, stdout, stderr } = await runCli([
        'export',
        output,
        '-s',
        cluster.address(node),
      ]);
      assert.deepEqual([code, stdout], [exitCodes.refused, ''], stderr);
      assert.match(stderr, message);
      assert.doesNotMatch(stderr, /trying the export again/);
    }
    assert.equal(existsSync(path(name)), false);
    await exportTo(name, node, '--live');
    assert.deepEqual(salesIn(path(name)), { ...sales.instant, oneInstant: false });
  };

  before(async () => {
    cluster = new UpgradeCluster(release, await freePorts(3));
    await Promise.all(
      cluster.names.map((node) => cluster.restartAs(node, node === 'replica0' ? 'new' : 'old')),
    );
    oldNodes.push(cluster.node('replica1'), cluster.node('replica2'));
    await cluster.untilMet();
    sales = new TicketSales(cluster.client('replica0', { timeoutMs: 20_000 }));
    await sales.start();
  });
  after(() => cluster.stop());

  const oldMajority =
    /earlier release \(replica1, replica2\)\. Finish the upgrade, or use --live;.* with -s/;
  const oldCoordinator =
    /runs an earlier release.*pass --live; if it is the last old node, name another with -s/;

  it('needs --live through any node while two of three are old', async () => {
    await assertOnlyLive('two-new', 'replica0', oldMajority);
    await assertOnlyLive('two-old', 'replica1', oldCoordinator);
  });

  it('holds one instant through a new node while one is old', async (t) => {
    await restartAs('replica1', 'new');
    await assertOnlyLive('one-old', 'replica2', oldCoordinator);
    const { instant } = sales;
    duringNextExport(t, () => sales.sell());
    await exportTo('one-new', 'replica0');
    assert.deepEqual(salesIn(path('one-new')), instant);
  });

  it("can be imported by the old release, and imports the old release's export", async (t) => {
    await runOld('export', path('by-old'), '-s', cluster.address('replica2'));
    await exportTo('by-new', 'replica0');
    assert.deepEqual(salesIn(path('by-old')), { ...sales.instant, oneInstant: undefined });
    await runOld('import', path('by-new'), '--verify');
    const runNew = (...words: readonly string[]) => runLine(allCommands, words.join(' '));
    for (const [run, name] of [
      [runOld, 'by-new'],
      [runNew, 'by-old'],
    ] as const) {
      const successor = await TestCluster.start({ nodes: 1 });
      t.after(() => successor.stop());
      await run('import', path(name), '-s', successor.address('replica0'));
      await runNew('export', path(`${name}-restored`), '-s', successor.address('replica0'));
      assert.deepEqual(salesIn(path(`${name}-restored`)), sales.instant);
    }
  });

  it('keeps its instant if one of three new nodes is rolled back', async (t) => {
    await restartAs('replica2', 'new');
    const { instant } = sales;
    duringNextExport(t, async () => {
      await restartAs('replica2', 'old');
      await sales.sell();
    });
    await exportTo('first-rollback', 'replica0');
    assert.deepEqual(salesIn(path('first-rollback')), instant);
  });

  it('fails with the way out if a second node is rolled back', async (t) => {
    duringNextExport(t, async () => {
      await restartAs('replica1', 'old');
      await sales.sell();
    });
    await assert.rejects(exportTo('second-rollback', 'replica0'), { message: oldMajority });
    await assertOnlyLive('second-rollback', 'replica0', oldMajority);
  });

  it('sends no old node a request that it cannot read', () => {
    assert.equal(oldNodes.length, 4);
    for (const { stderr } of oldNodes) assert.doesNotMatch(stderr, /malformed/);
  });
});
