/** What a new cluster tells its users while one of its nodes has not been started. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import {
  CliProcess,
  freePorts,
  runCli,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';

describe('a new cluster with a missing node', () => {
  const folder = temporaryFolder();
  const nodes: CliProcess[] = [];
  let address: string;
  const cause = /waiting for replica2; a new cluster starts when all nodes/;
  const request = (path: string, init?: RequestInit) => fetch(`http://${address}${path}`, init);

  before(async () => {
    const ports = await freePorts(3);
    writeReplicas(folder.path, ports);
    address = `127.0.0.1:${ports[0]}`;
    for (const index of [0, 1]) {
      const args = ['replica', `replica${index}`, `${ports[index]}`, 'replicas.txt', '--in-memory'];
      nodes.push(new CliProcess(args, { cwd: folder.path }));
    }
    const readiness = () => request('/readyz').then((response) => response.text(), String);
    await until(
      '/readyz names the missing node',
      async () => cause.test(await readiness()),
      60_000,
    );
  });
  after(async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    folder.remove();
  });

  it('names that node in the error of a put', async () => {
    const { stderr } = await runCli(['put', '7', 'x', '-s', address]);
    assert.match(stderr, cause);
  });

  it('names that node in the errors of reads, lists and watches', async () => {
    for (const [path, status] of [
      ['/v1/keys/7', 503],
      ['/v1/keys', 503],
      ['/v1/watch', 200],
    ] as const) {
      const response = await request(path);
      assert.match(await response.text(), cause);
      assert.equal(response.status, status, path);
    }
  });

  it('names that node when the typed client cannot connect', async () => {
    await assert.rejects(
      QuorateClient.connect(`quorate://${address}`, { connectTimeoutMs: 1_000 }),
      {
        message: cause,
      },
    );
  });

  it('reports only that node as down', async () => {
    const { stdout, stderr } = await runCli(['status', '-s', address]);
    assert.match(stderr, /replica0 is starting: it is waiting for replica2$/m);
    assert.match(stdout, /replica1 .* unknown .* running, but not in a cluster/);
    assert.match(stdout, /replica2 .* down /);
    assert.match(stderr, cause);
  });
});
