/** An export holds one instant, says so, or fails. `test/compatibility/upgrade` has the cases with earlier releases. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { exitCodes } from '../../../src/cli/framework/exit-code.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import {
  CliProcess,
  type ProcessCluster,
  runCli,
  startCluster,
  temporaryFolder,
} from '../../support/processes.ts';
import { duringNextExport, salesIn, TicketSales } from '../../support/workloads/ticket-sales.ts';

const folder = temporaryFolder();
const path = (name: string) => join(folder.path, name);
after(() => folder.remove());

describe('an export of three nodes, one of which has a worker', () => {
  let cluster: ProcessCluster;
  let sales: TicketSales;
  const servers = (...nodes: readonly string[]) =>
    nodes.map((node) => cluster.address(node)).join();
  const run = (line: string, ...nodes: readonly string[]) =>
    runLine(allCommands, `${line} -s ${servers(...nodes)}`);
  const restart = async (node: string) => {
    await cluster.restart(node);
    await cluster.untilMet();
  };

  before(async () => {
    const argsOf = (node: string) => (node === 'replica1' ? ['--workers=1'] : []);
    cluster = await startCluster({ nodes: 3, isDurable: true, argsOf });
    sales = new TicketSales(cluster.client('replica1', { timeoutMs: 20_000 }));
    await sales.start();
  });
  after(() => cluster.stop());

  for (const [node, route] of [
    ['replica0', 'a node'],
    ['replica1', 'a worker'],
  ] as const) {
    it(`restores no ticket without its seat, if written to stdout through ${route}`, async (t) => {
      const file = path(`load-${node}`);
      const soldBefore = sales.sold;
      const exported = await sales.during(() => runCli(['export', '-', '-s', servers(node)]));
      assert.equal(exported.code, exitCodes.ok, exported.stderr);
      writeFileSync(file, exported.stdout);
      const { seat, ticket, oneInstant } = salesIn(file);
      assert.equal(oneInstant, true);
      assert.ok(ticket >= soldBefore, `ticket ${ticket} after ${soldBefore} sales`);
      assert.ok(seat === ticket || seat === ticket + 1, `seat ${seat}, ticket ${ticket}`);

      const successor = await TestCluster.start({ nodes: 1 });
      t.after(() => successor.stop());
      await runLine(allCommands, `import ${file} -s ${successor.address('replica0')}`);
      const reader = await successor.connect();
      const restored = [await reader.get('seat'), await reader.get('ticket')];
      assert.deepEqual(restored, [String(seat), String(ticket)]);
    });

    it(`omits a sale that follows its start through ${route}, unless it is live`, async (t) => {
      const { instant } = sales;
      duringNextExport(t, () => sales.sell());
      await run(`export ${path(node)}`, node);
      assert.deepEqual(salesIn(path(node)), instant);

      const seat = sales.sold;
      duringNextExport(t, () => sales.sell());
      await run(`export ${path(`live-${node}`)} --live`, node);
      assert.deepEqual(salesIn(path(`live-${node}`)), {
        seat,
        ticket: seat + 1,
        oneInstant: false,
      });
    });
  }

  it('starts a file again on another node if its coordinator dies', async (t) => {
    t.after(() => restart('replica0'));
    duringNextExport(t, async () => {
      await sales.sell();
      await cluster.kill('replica0');
    });
    const line = `export ${path('again')} --metrics-file ${path('again.prom')}`;
    const { code, stderr } = await run(line, 'replica0', 'replica2');
    assert.equal(code, exitCodes.ok);
    assert.match(stderr, /trying the export again after this failure/);
    assert.deepEqual(salesIn(path('again')), sales.instant);
    assert.equal((await runCli(['import', path('again'), '--verify'])).code, exitCodes.ok);
    assert.ok(existsSync(path('again.prom')));
  });

  it('fails on stdout if its coordinator dies, and the output fails verification', async (t) => {
    const server = servers('replica0', 'replica2');
    const words = ['export', '-', '--metrics-file', path('cut.prom'), '-s', server];
    const exporting = new CliProcess(words);
    t.after(() => exporting.kill());
    await exporting.pauseOutput();
    await cluster.kill('replica0');
    exporting.resumeOutput();
    assert.equal((await exporting.exited).code, exitCodes.retryable, exporting.stderr);
    assert.equal(exporting.stdout.match(/"key":"seat"/g)?.length, 1);
    assert.match(exporting.stderr, /the output is incomplete/);
    assert.equal(existsSync(path('cut.prom')), false);
    writeFileSync(path('cut'), exporting.stdout);
    const { code, stderr } = await runCli(['import', path('cut'), '--verify']);
    assert.equal(code, exitCodes.refused);
    assert.match(stderr, /truncated|incomplete/);
  });

  it('waits for a majority, and reports no backup until then', async (t) => {
    await Promise.all([cluster.kill('replica0'), cluster.kill('replica1')]);
    for (const node of ['replica0', 'replica1']) await cluster.untilSeen('replica2', node, 'down');
    const files = [path('late'), path('late.prom')] as const;
    const words = ['export', files[0], '--metrics-file', files[1], '-s', servers('replica2')];
    const exporting = new CliProcess(words);
    t.after(() => exporting.kill());
    await exporting.until('it has failed', () => /required=2.*alive=1/.test(exporting.stderr));
    assert.deepEqual(files.filter(existsSync), []);
    await cluster.restart('replica0');
    assert.equal((await exporting.exited).code, exitCodes.ok, exporting.stderr);
    assert.deepEqual(files.filter(existsSync), files);
  });
});

for (const keys of [[], ['a', 'b']]) {
  describe(`an export of ${keys.length} keys`, () => {
    let cluster: TestCluster;
    const run = async (...words: readonly string[]) => {
      const { code, stdout, stderr } = await runCli([...words, '-s', cluster.address('replica0')]);
      assert.equal(code, exitCodes.ok, stderr);
      return stdout;
    };
    const written = async (command: string, name: string, ...flags: readonly string[]) => {
      await run(command, path(`${name}-${keys.length}`), ...flags);
      return readFileSync(path(`${name}-${keys.length}`), 'utf8');
    };
    const assertTotal = (text: string, oneInstant: boolean) => {
      const { total } = JSON.parse(text.trimEnd().split('\n').at(-1) ?? '');
      assert.deepEqual([total.records, total.oneInstant], [keys.length, oneInstant]);
    };
    /** `one_instant` of each response. */
    const call = async (request: object) => {
      const options = { target: cluster.address('replica0'), timeoutMs: 10_000 };
      const flags: unknown[] = [];
      for await (const response of callInJson('ClusterService/ExportEntries', request, options))
        flags.push((response as { oneInstant?: boolean }).oneInstant);
      return flags;
    };

    before(async () => {
      cluster = await TestCluster.start({ nodes: 1 });
      for (const key of keys) await run('put', key, 'value');
    });
    after(() => cluster.stop());

    it('says that it holds one instant, in a file and on stdout', async () => {
      const text = await written('export', 'default');
      assertTotal(text, true);
      assert.equal(await run('export', '-'), text);
      await run('import', path(`default-${keys.length}`));
    });

    it('says that it does not if it is live, resumed or salvaged', async () => {
      const text = await written('export', 'live', '--live');
      assertTotal(text, false);
      assert.equal(await run('export', '-', '--live'), text);
      writeFileSync(path(`resumed-${keys.length}.partial`), text.slice(0, -10));
      assert.equal(await written('export', 'resumed', '--resume'), text);
      assertTotal(await written('salvage', 'salvaged'), false);
    });

    it('holds one instant over gRPC, unless the request is live or resumes', async () => {
      for (const request of [{}, { live: false }]) assert.deepEqual(await call(request), [true]);
      for (const request of [{ live: true }, { textKey: 'a' }, { textKey: 'a', live: true }])
        assert.deepEqual(await call(request), keys.length === 0 ? [] : [false]);
      await assert.rejects(call({ textKey: 'a', live: false }), {
        code: 'INVALID_ARGUMENT',
        message: /a resumed export is always live/,
      });
    });
  });
}
