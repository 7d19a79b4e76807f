/** Checks what the commands that scripts run in loops load, because loading is most of their time. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { TestCluster } from '../../../src/testing/index.ts';
import { CliProcess, runCli } from '../../support/processes.ts';

/** All commands together have over twice as much. */
const ownBytesMax = 700_000;

describe('a short command', () => {
  let cluster: TestCluster;
  let server: string;
  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    server = cluster.address('replica0');
  });
  after(() => cluster.stop());

  /** The files that a command loads, from V8's coverage report. */
  async function filesOf(line: string): Promise<readonly string[]> {
    const folder = mkdtempSync(join(tmpdir(), 'quorate-coverage-'));
    try {
      const env = { NODE_V8_COVERAGE: folder, QUORATE_SERVER: server, QUORATE_DATA_DIR: 'data' };
      const command = new CliProcess([...line.split(' '), '--timeout', '30s'], { env });
      assert.equal((await command.exited).code, 0, command.stderr);
      return readdirSync(folder)
        .flatMap((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')).result)
        .filter(({ url }) => url.startsWith('file:'))
        .map(({ url }) => fileURLToPath(url));
    } finally {
      rmSync(folder, { recursive: true });
    }
  }

  for (const line of ['put k v', 'get k --explain', 'delete k']) {
    it(`loads only gRPC and its own code: ${line}`, async () => {
      const files = await filesOf(line);
      const packageOf = (path: string) => /.*node_modules\/((@[^/]+\/)?[^/]+)/.exec(path)?.[1];
      const packages = [...new Set(files.flatMap((path) => packageOf(path) ?? []))].sort();
      assert.deepEqual(packages, ['@bufbuild/protobuf', '@grpc/grpc-js', '@js-sdsl/ordered-map']);
      assert.ok(!files.some((path) => path.endsWith('/registry.js')), 'no protobuf reflection');
      const ownBytes = files
        .filter((path) => packageOf(path) === undefined)
        .reduce((sum, path) => sum + statSync(path).size, 0);
      assert.ok(ownBytes < ownBytesMax, `it loads ${ownBytes} bytes`);
    });
  }

  it("tells another command's variable from a misspelled one", async () => {
    const put = (name: string) => runCli(['put', 'k', 'v', '-s', server], { env: { [name]: '1' } });
    // Resembles QUORATE_SECRET, but belongs to `quorate cluster`.
    assert.equal((await put('QUORATE_SECURE')).code, 0);
    assert.match((await put('QUORATE_SECRT')).stderr, /resembles QUORATE_SECRET/);
  });

  it('works with a low limit of open files', async () => {
    const bin = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
    const command = [process.execPath, bin, 'put', 'k', 'v', '-s', server, '--timeout', '30s'];
    const limited = ['-c', 'ulimit -n 64 && exec "$@"', 'sh', ...command];
    assert.match((await promisify(execFile)('sh', limited)).stdout, /^stored at /);
  });
});
