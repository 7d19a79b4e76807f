/**
 * Nodes as workers of Node's cluster module, as in PM2's cluster mode. This process is the primary. It
 * receives `listening` for each port that it binds for a worker, and would share such a port.
 */
import assert from 'node:assert/strict';
import cluster from 'node:cluster';
import { once } from 'node:events';
import { after, describe, it, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import {
  freePorts,
  mainPath,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';

const folder = temporaryFolder();
after(folder.remove);

function fork(context: TestContext, exec: string, args: string[] = []) {
  cluster.setupPrimary({ exec, args, execArgv: [], silent: true, cwd: folder.path });
  const worker = cluster.fork();
  const closed = once(worker.process, 'close');
  context.after(async () => {
    worker.process.kill('SIGKILL');
    await closed;
  });
  const seen = { sharedPorts: [] as number[], stderr: '' };
  worker.on('listening', ({ port }) => seen.sharedPorts.push(port));
  worker.process.stderr?.on('data', (text) => {
    seen.stderr += text;
  });
  const message = once(worker, 'message').then(([first]) => first);
  const outcome = Promise.race([message.then(() => 'ready'), closed.then(([code]) => code)]);
  return Object.assign(seen, { message, outcome });
}

function forkNode(context: TestContext, name: string, port: number, ...args: string[]) {
  return fork(context, mainPath, ['replica', name, String(port), ...args]);
}

describe("under Node's cluster module", { timeout: 120_000 }, () => {
  it('nodes with workers serve every HTTP read', async (context) => {
    const ports = await freePorts(2);
    const args = [writeReplicas(folder.path, ports), '--in-memory', '--workers=1'];
    const nodes = ports.map((port, index) => forkNode(context, `replica${index}`, port, ...args));
    for (const node of nodes) assert.equal(await node.outcome, 'ready', node.stderr);
    for (const port of ports) {
      for (let read = 0; read < 6; read++) {
        const url = `http://127.0.0.1:${port}/v1/keys/absent?consistency=ONE`;
        assert.equal((await fetch(url, { headers: { connection: 'close' } })).status, 404);
      }
    }
  });

  for (const kind of ['client', 'peer']) {
    it(`a node logs that it shares the ${kind} port of another node, as in a reload`, async (context) => {
      const [port = 0, peerPort = 0, other = 0] = await freePorts(3);
      const start = (client: number, peer: number) => {
        const replicas = writeReplicas(folder.path, [client], 'replicas.txt', [peer]);
        return forkNode(context, 'replica0', client, replicas, '--in-memory');
      };
      const first = start(port, peerPort);
      assert.equal(await first.outcome, 'ready');
      const second = kind === 'client' ? start(port, other) : start(other, peerPort);
      assert.equal(await second.outcome, 'ready');
      const shared = kind === 'client' ? port : peerPort;
      const notice = new RegExp(`^(?=.*already in use).*127.0.0.1:${shared}`, 'm');
      await until('the node logs it', () => notice.test(second.stderr));
      // Supervisors wait for `listening`, and bind privileged ports for their workers.
      await until('the primary is told', () => second.sharedPorts.length === 2);
      assert.doesNotMatch(first.stderr, /already in use/);
    });
  }

  it('test clusters share no port', async (context) => {
    const program = new URL('../../support/cluster/test-cluster-worker.js', import.meta.url);
    const [one, other] = [0, 1].map(() => fork(context, fileURLToPath(program)));
    assert.ok(one && other);
    for (const each of [one, other]) assert.equal(await each.outcome, 'ready', each.stderr);
    assert.notEqual(await one.message, await other.message);
    assert.deepEqual([...one.sharedPorts, ...other.sharedPorts], []);
  });
});
