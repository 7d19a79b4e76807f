/** The client in the tests of a service that fakes its timers. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { TestCluster } from '../../../src/testing/index.ts';

const apis = ['setTimeout', 'setInterval', 'setImmediate', 'Date'] as const;

let cluster: TestCluster;

before(async () => {
  cluster = await TestCluster.start({ nodes: 3 });
});
after(() => cluster.stop());

describe('fake timers', { timeout: 60_000 }, () => {
  it('do not delay calls, deadlines or close when installed after the import', async (test) => {
    const client = await cluster.connect({ timeoutMs: 10_000 });
    test.mock.timers.enable({ apis, now: Date.now() });
    await client.put('k', 1);
    test.mock.timers.reset();
    assert.equal(await client.get('k'), 1);
    test.mock.timers.enable({ apis, now: Date.now() });
    await cluster.pause('replica0');
    await assert.rejects(client.get('k', { consistency: 'ALL', timeoutMs: 50 }), {
      retryable: true,
    });
    await cluster.resume('replica0');
    await client.close();
  });

  it('do not stop the wall clock of a test cluster, but can move it forward', async (test) => {
    const client = await cluster.connect({ timeoutMs: 10_000 });
    test.mock.timers.enable({ apis: ['Date'], now: Date.now() });
    await client.put('brief', 1, { ttlMs: 20 });
    while ((await client.get('brief')) !== undefined);
    await client.put('hourly', 1, { ttlMs: 3_600_000 });
    test.mock.timers.tick(7_200_000);
    assert.equal(await client.get('hourly'), undefined);
  });

  for (const fakes of ['timers', 'ticks']) {
    it(`do not hang a program that fakes ${fakes} before the import`, async () => {
      const program = fileURLToPath(
        new URL('../../support/client/fake-timers-program.js', import.meta.url),
      );
      const args = [program, cluster.connectionString, fakes];
      const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 30_000 });
      assert.equal(stdout, 'ok');
    });
  }
});
