/** Migrates a cluster to TLS under load, following the steps in docs/operate/security.md. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { QuorateClient, QuorateError } from '../../../src/client/index.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import { startCluster, until } from '../../support/processes.ts';

it('no call fails during migration to TLS or certificate rotation', async (t) => {
  const cluster = await startCluster({ nodes: 3, isDurable: true });
  const path = join(cluster.folder.path, 'certificates');
  const components = { clock: new SystemClock(), random: new SystemRandom() };
  const folder = new CertificateFolder(components, path, 'quorate');
  const nodes = cluster.names.map((name) => {
    const [host = '', port] = cluster.address(name).split(':');
    return { name, host, port: Number(port) };
  });
  folder.complete(nodes, ['ada']);
  const ada = { certificate: folder.pathOf('user', 'ada') };
  const failures: string[] = [];
  let calls = 0;

  /** Starts a client that makes calls continuously until stopped. */
  const startLoad = async (options: { readonly certificate?: string }) => {
    const target = `quorate://${cluster.names.map((name) => cluster.address(name)).join()}`;
    const client = await QuorateClient.connect(target, { ...options, timeoutMs: 20_000 });
    let isOver = false;
    const work = async (key: number) => {
      for (let round = 0; !isOver; round++) {
        const call = round % 2 === 0 ? client.put(key, round) : client.get(key);
        await call.catch((error: unknown) => failures.push(QuorateError.from(error).message));
        calls++;
      }
    };
    const workers = Array.from({ length: 8 }, (_, index) => work(index * 32));
    return async () => {
      isOver = true;
      await Promise.all(workers);
      await client.close();
    };
  };
  const restartAll = async (flags: readonly string[]) => {
    for (const name of cluster.names) {
      assert.deepEqual(await cluster.stopNode(name), { code: 0, signal: null });
      await cluster.restart(name, '--certificate', folder.pathOf('node', name), ...flags);
      await cluster.untilMet(cluster.names, 60_000);
    }
  };

  try {
    const stopPlain = await startLoad({});
    await restartAll(['--tls', 'accept']);
    const stopFirst = await startLoad(ada);
    await stopPlain();
    cluster.credentials = ada;
    await restartAll([]);
    const callsBefore = calls;
    for (const name of cluster.names) rmSync(folder.pathOf('node', name));
    folder.complete(nodes, []);
    // New connections get the new certificates, and existing connections keep working.
    const taken = () =>
      cluster.names.every((name) => cluster.node(name).stderr.includes('reloaded a changed file'));
    await until('the new certificates count', async () => {
      await (await startLoad(ada))();
      return taken();
    });
    await until('the old connections go on', () => calls > callsBefore + 100);
    await stopFirst();
    t.diagnostic(`${calls} calls`);
    assert.deepEqual(failures, []);
    await assert.rejects(cluster.client('replica0', {}).describeCluster(), {
      code: 'UNAUTHENTICATED',
    });
  } finally {
    await cluster.stop();
  }
});
