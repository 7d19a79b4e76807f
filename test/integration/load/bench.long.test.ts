/** `quorate bench` on a running cluster, briefly. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { CliProcess, type ProcessCluster, runCli, startCluster } from '../../support/processes.ts';

describe('quorate bench', () => {
  let cluster: ProcessCluster;
  before(async () => {
    cluster = await startCluster();
  });
  after(() => cluster.stop());

  const noKeyIsLeft = async () => {
    for await (const { value } of cluster.client('replica0').listEntries()) {
      assert.equal(value, undefined);
    }
  };

  it('reports the performance of a running cluster and deletes its keys', async () => {
    const server = cluster.address('replica1');
    const brief = ['--seconds', '0.1', '--in-flight', '4,64', '--keys', '20'];
    const { code, stdout, stderr } = await runCli(['bench', ...brief, '-s', server]);
    assert.equal(code, 0, stderr);
    const [head = '', ...rows] = stdout.split('\n').filter((line) => line !== '');
    assert.match(head, /^operation +in flight +calls\/s +p50 ms +p99 ms +p99\.9 ms +failed$/);
    assert.deepEqual(
      rows.map((row) => /^(\w+ QUORUM) +(\d+) +[\d,]+ .* 0$/.exec(row)?.slice(1)),
      [
        ['get QUORUM', '4'],
        ['put QUORUM', '4'],
        ['get QUORUM', '64'],
        ['put QUORUM', '64'],
      ],
    );
    await noKeyIsLeft();
  });

  it('refuses the flags that it had in 1.0.x, and ignores the settings of other commands', async () => {
    const server = cluster.address('replica1');
    const brief = ['bench', '--seconds=0.1', '--in-flight=2', '--keys=20', '-s', server];
    const refused = await runCli([...brief, '--rounds=1']);
    assert.deepEqual([refused.code, refused.stderr.includes('--rounds')], [2, true]);
    assert.match((await runCli([...brief, '--json'])).stderr, /use -o json/);
    const plain = await runCli([...brief, '-o', 'json'], { env: { QUORATE_MODE: 'BOTH' } });
    assert.deepEqual(JSON.parse(plain.stdout).results[0].errors, {});
  });

  it('deletes its keys on Ctrl-C', async () => {
    const server = cluster.address('replica1');
    const bench = new CliProcess(['bench', '--seconds', '600', '-s', server]);
    await bench.until('it begins', () => bench.stderr.includes('measurements'));
    bench.signal('SIGINT');
    assert.deepEqual(await bench.exited, { code: 130, signal: null });
    await noKeyIsLeft();
  });
});
