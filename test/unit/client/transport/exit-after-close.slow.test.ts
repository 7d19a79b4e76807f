/** A program exits once it has closed its connections, even if a node never answered. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, describe, it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import {
  mainPath,
  type ProcessCluster,
  startCluster,
  temporaryFolder,
} from '../../../support/processes.ts';
import { ClusterCertificates } from '../../../support/security/cluster-certificates.ts';

/** Far below the two minutes after which Linux abandons a connection attempt. */
const timeout = 30_000;
const runNode = (...args: string[]) => promisify(execFile)(process.execPath, args, { timeout });
const clientUrl = new URL('../../../../src/client/index.js', import.meta.url).href;

/** Starts a process that listens, but accepts nothing. With a full backlog, the kernel drops SYNs. */
async function silentAddress(test: TestContext, backlog: 'full' | 'free'): Promise<string> {
  const program = `
    const options = { host: '127.0.0.1', port: 0, backlog: ${backlog === 'full' ? 1 : 100} };
    const server = net.createServer().listen(options, () => {
      fs.writeSync(1, String(server.address().port));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${2 * timeout});
      process.exit();
    });`;
  const listener = spawn(process.execPath, ['--eval', program]);
  test.after(() => listener.kill('SIGKILL'));
  const port = Number(await once(listener.stdout, 'data'));
  for (let count = 0; count < 3; count++) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    test.after(() => socket.destroy());
  }
  return `127.0.0.1:${port}`;
}

for (const [name, backlog] of [
  ['a machine that is powered off', 'full'],
  ['a node that is frozen', 'free'],
] as const) {
  describe(`with ${name}`, () => {
    let cluster: ProcessCluster;
    before(async () => {
      cluster = await startCluster({ nodes: 3 });
    });
    after(() => cluster.stop());

    it('a command fails over and exits', async (test) => {
      const servers = `${await silentAddress(test, backlog)},${cluster.address('replica0')}`;
      const { stdout } = await runNode(mainPath, 'put', 'a', '1', '-s', servers);
      assert.match(stdout, /^stored at /);
    });

    it('a program with the typed client fails over and exits', async (test) => {
      const servers = `${await silentAddress(test, backlog)},${cluster.address('replica0')}`;
      const program = `
        const { QuorateClient } = await import(${JSON.stringify(clientUrl)});
        const client = await QuorateClient.connect('quorate://${servers}');
        await client.put('b', 'stored');
        console.log(await client.get('b'));
        await client.close();`;
      const { stdout } = await runNode('--input-type=module', '--eval', program);
      assert.equal(stdout, 'stored\n');
    });

    it('a command that uses TLS reports the timeout and exits', async (test) => {
      const folder = temporaryFolder();
      test.after(folder.remove);
      const certificate = new ClusterCertificates(folder.path).client();
      const server = await silentAddress(test, backlog);
      await assert.rejects(
        runNode(mainPath, 'get', 'a', '-s', server, '--certificate', certificate),
        { killed: false, stderr: /timed out/ },
      );
    });
  });
}
