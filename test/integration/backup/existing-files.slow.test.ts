import assert from 'node:assert/strict';
import {
  existsSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { ExportFile } from '../../../src/cli/backup/export-file.ts';
import { commandLineSession } from '../../../src/cli/framework/session.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { temporaryFolder } from '../../support/processes.ts';

describe('export and salvage among existing files', () => {
  const folder = temporaryFolder();
  const path = (name: string) => join(folder.path, name);
  const read = (name: string) => readFileSync(path(name), 'utf8');
  let cluster: TestCluster;
  let whole = '';
  let firstLine = '';
  const run = (line: string, target = cluster) =>
    runLine(allCommands, `${line} -s ${target.address('replica0')}`);

  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    for (const key of ['a', 'b']) await run(`put ${key} value`);
    // A resumed export is live, and must equal this one.
    await run(`export ${path('whole')} --live`);
    whole = read('whole');
    firstLine = whole.slice(0, whole.indexOf('\n') + 1);
  });
  after(async () => {
    await cluster.stop();
    folder.remove();
  });

  for (const command of ['export', 'salvage']) {
    it(`${command} keeps a dangling symbolic link, and warns`, async () => {
      symlinkSync('unmounted/backup', path(command));
      const { code, stderr } = await run(`${command} ${path(command)}`);
      assert.equal(code, 0);
      assert.match(stderr, /warning: the export replaces the symbolic link/);
      assert.equal(readlinkSync(path(`${command}.replaced-1`)), 'unmounted/backup');
    });
  }

  it('--resume keeps a file that has no record', async () => {
    writeFileSync(path('minified'), '{"port":80}');
    assert.match((await run(`export ${path('minified')} --resume`)).stderr, /is kept as/);
    assert.deepEqual(['minified', 'minified.replaced-1'].map(read), [whole, '{"port":80}']);
  });

  it('--resume keeps the mode of a private file, and no copy of a truncated export', async () => {
    for (const content of ['', '{"key"', firstLine]) {
      const file = path(`private-${content.length}`);
      writeFileSync(file, content, { mode: 0o600 });
      assert.equal((await run(`export ${file} --resume --discard-partial`)).code, 0);
      assert.equal(statSync(file).mode & 0o777, 0o600);
      assert.equal(existsSync(`${file}.replaced-1`), content === '{"key"');
    }
  });

  it('--resume completes the target of a symbolic link', async () => {
    writeFileSync(path('target'), firstLine);
    symlinkSync('target', path('link'));
    await run(`export ${path('link')} --resume --discard-partial`);
    assert.deepEqual([readlinkSync(path('link')), read('target')], ['target', whole]);
  });

  it('--resume keeps a file that exists beside the partial file', async () => {
    writeFileSync(path('both'), 'newer');
    writeFileSync(path('both.replaced-1'), 'older');
    writeFileSync(path('both.partial'), firstLine);
    assert.match((await run(`export ${path('both')} --resume`)).stderr, /is kept as/);
    assert.deepEqual(['both', 'both.replaced-1', 'both.replaced-2'].map(read), [
      whole,
      'older',
      'newer',
    ]);
  });

  it('--resume refuses another cluster, and keeps the partial file', async (t) => {
    const other = await TestCluster.start({ nodes: 1 });
    t.after(() => other.stop());
    writeFileSync(path('mixed.partial'), firstLine);
    await assert.rejects(
      run(`export ${path('mixed')} --resume --discard-partial`, other),
      /was exported from cluster/,
    );
    assert.equal(read('mixed.partial'), firstLine);
  });

  it('--resume warns that a file without checksums may be truncated', async () => {
    const record = { key: 'a', tombstone: true, version: '0000019b00000000-replica0' };
    writeFileSync(path('old'), `${JSON.stringify(record)}\n`);
    assert.match((await run(`export ${path('old')} --resume`)).stderr, /has no checksums/);
  });

  it('does not open the partial file again after Ctrl-C', async (t) => {
    const interruption = new AbortController();
    const { interruption: original } = commandLineSession;
    Object.assign(commandLineSession, { interruption: interruption.signal });
    t.after(() => Object.assign(commandLineSession, { interruption: original }));
    const scans = t.mock.method(NodeClient.prototype, 'exportEntries', () => {
      interruption.abort();
      throw new QuorateError('REPLICA_FAILURE');
    });
    await assert.rejects(run(`export ${path('interrupted')}`), { name: 'AbortError' });
    assert.equal(scans.mock.callCount(), 1);
  });

  it('--discard-partial keeps the backup that a failed export resumed', async ({ mock }) => {
    mock.method(NodeClient.prototype, 'exportEntries', () => {
      throw new Error('no quorum');
    });
    writeFileSync(path('cut'), whole.trimEnd());
    await assert.rejects(run(`export ${path('cut')} --resume --discard-partial`), /no quorum/);
    assert.equal(read('cut'), whole.trimEnd());
    assert.equal(existsSync(path('cut.partial')), false);
  });

  it('does not move the file that an overlapping export has finished', async (t) => {
    const output = await ExportFile.open(path('shared'), false);
    t.after(() => output.close());
    renameSync(path('shared.partial'), path('shared'));
    assert.throws(() => output.finish());
    assert.ok(existsSync(path('shared')));
  });

  it('--metrics-file does not replace the export', async () => {
    symlinkSync('.', path('alias'));
    const line = `export ${path('same')} --metrics-file ${path('alias/same')}`;
    await assert.rejects(run(line), /is the export: name another --metrics-file/);
    assert.equal(existsSync(path('same')), false);
  });

  it('--resume is refused for stdout', async () => {
    await assert.rejects(run('export - --resume'), /cannot be resumed/);
  });

  it('salvage keeps an interrupted export of the same name', async () => {
    writeFileSync(path('last.partial'), firstLine);
    await run(`salvage ${path('last')} --export ${path('last.partial')} --allow-incomplete`);
    assert.equal(read('last.partial'), firstLine);
  });
});
