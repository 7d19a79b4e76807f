/** `quorate cluster`: all nodes of a file as processes of this machine. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { after, afterEach, describe, it } from 'node:test';
import { isLong } from '../../support/long-suite.ts';
import {
  type CliOptions,
  CliProcess,
  freePorts,
  isRunning,
  runCli,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';
import { skipWithoutZookeeper } from '../../support/zookeeper/zookeeper.ts';

const skip = skipWithoutZookeeper();

function isListening(address: string): Promise<boolean> {
  const [host = '', port] = address.split(':');
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port) });
    socket.once('connect', () => resolve(true));
    socket.once('error', () => resolve(false));
    socket.once('close', () => socket.destroy());
  });
}

describe('the local cluster', () => {
  const folder = temporaryFolder();
  const launched: CliProcess[] = [];
  after(() => folder.remove());
  afterEach(async () => {
    // Nodes exit with their launcher, as a test below verifies.
    await Promise.all(launched.splice(0).map((launcher) => launcher.kill()));
  });

  /** Starts a cluster of two nodes on free ports and waits for its banner. */
  async function launch(words: readonly string[] = [], options: CliOptions = {}, nodes = 2) {
    return await launchWith(['--no-zookeeper', ...words], options, nodes);
  }

  async function launchWith(words: readonly string[], options: CliOptions = {}, nodes = 4) {
    const ports = await freePorts(nodes);
    const path = writeReplicas(folder.path, ports);
    // At debug level the launcher also prints the nodes' startup logs, with their process ids.
    const shown = ['--log-level', 'debug'];
    const launcher = new CliProcess(['cluster', '--replicas', path, ...shown, ...words], options);
    launched.push(launcher);
    await launcher.until('the banner', () => launcher.stdout.includes('Ctrl-C stops'));
    return { launcher, ports, path };
  }

  /** The process id from each node's latest ready event. */
  function pidsOf(launcher: CliProcess): ReadonlyMap<string, number> {
    const found = launcher.stderr.matchAll(/^(\S+) +\| .* ready address=\S+ pid=(\d+)$/gm);
    return new Map([...found].map(([, name = '', pid]) => [name, Number(pid)]));
  }

  /** Never returns 0, which would signal the test's own process group. */
  function pidOf(launcher: CliProcess, name: string): number {
    const pid = pidsOf(launcher).get(name);
    assert.ok(pid, `${name} said no process id: ${launcher.stderr}`);
    return pid;
  }

  const untilGone = (pids: Iterable<number>, timeoutMs?: number) =>
    until('all nodes are gone', () => ![...pids].some(isRunning), timeoutMs);

  it('prints its addresses and immediately serves on every node', async () => {
    const { launcher, ports } = await launch(['--mode', 'read-repair'], {}, 4);
    for (const port of ports) assert.match(launcher.stdout, new RegExp(`127\\.0\\.0\\.1:${port}`));
    assert.match(launcher.stdout, /mode READ-REPAIR/);
    assert.match(launcher.stdout, /grpcurl -plaintext/);
    assert.match(launcher.stdout, /Security: none; anyone who can reach/);
    assert.equal(pidsOf(launcher).size, 4);
    const put = await runCli(['put', '7', 'x', '-c', 'ALL', '-s', `127.0.0.1:${ports[0]}`]);
    assert.equal(put.code, 0, put.stderr);
    const get = await runCli(['get', '7', '-s', `127.0.0.1:${ports[3]}`]);
    assert.equal(get.stdout, 'x\n');
  });

  it('requires authentication with --secure and explains how to connect', async () => {
    const place = ['--secure', '--data-dir', join(folder.path, 'data')];
    const { launcher, ports } = await launch(place, { cwd: folder.path });
    const [, certificate = ''] = /export QUORATE_CERTIFICATE=(\S+)/.exec(launcher.stdout) ?? [];
    const [, secretFile = ''] = /with the secret in (\S+)/.exec(launcher.stdout) ?? [];
    const node = ['-s', `127.0.0.1:${ports[0]}`];
    const nobody = await runCli(['get', '7', ...node]);
    assert.match(nobody.stderr, /UNAUTHENTICATED: this node requires TLS/);
    const env = { QUORATE_CERTIFICATE: certificate };
    assert.equal((await runCli(['put', '7', 'x', ...node], { env })).code, 0);
    const authority = join(folder.path, 'data', 'security', 'authority.crt');
    const QUORATE_SECRET = readFileSync(secretFile, 'utf8');
    const got = await runCli(['get', '7', ...node, '--certificate', authority], {
      env: { QUORATE_SECRET },
    });
    assert.equal(got.stdout, 'x\n');
    assert.ok(!(launcher.stdout + launcher.stderr).includes(QUORATE_SECRET.trim()));
  });

  it('stops all nodes gracefully on SIGTERM or SIGINT and exits with 0', async () => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      const { launcher } = await launch();
      const pids = [...pidsOf(launcher).values()];
      assert.equal(pids.length, 2);
      launcher.signal(signal);
      assert.deepEqual(await launcher.exited, { code: 0, signal: null });
      // A node that the launcher kills at its deadline does not log this event.
      assert.equal(
        launcher.stderr.match(/^replica\d +\| .* stopped$/gm)?.length,
        2,
        launcher.stderr,
      );
      assert.deepEqual(pids.filter(isRunning), []);
    }
  });

  it('starts and stops the locally installed ZooKeeper', { skip }, async () => {
    const { launcher, ports } = await launchWith([]);
    const [, address = ''] =
      /ZooKeeper at (\S+), started for this cluster/.exec(launcher.stdout) ?? [];
    const server = `127.0.0.1:${ports[0]}`;
    await until('all nodes are registered', async () => {
      const { stderr } = await runCli(['status', '-s', server]);
      return stderr.includes('ZooKeeper connected, 4 of 4 registered');
    });
    launcher.signal('SIGTERM');
    assert.deepEqual(await launcher.exited, { code: 0, signal: null });
    assert.equal(await isListening(address), false);
  });

  it('leaves no node behind when it is killed itself', async () => {
    const { launcher } = await launch();
    const pids = [...pidsOf(launcher).values()];
    await launcher.kill();
    await untilGone(pids);
  });

  it('stops a hung node', async () => {
    const { launcher } = await launch();
    const pids = pidsOf(launcher);
    process.kill(pidOf(launcher, 'replica1'), 'SIGSTOP');
    const startMs = performance.now();
    launcher.signal('SIGTERM');
    assert.equal((await launcher.exited).code, 0);
    if (isLong) assert.ok(performance.now() - startMs < 5_000);
    assert.deepEqual([...pids.values()].filter(isRunning), []);
  });

  it('reports a node exit and restarts the node on request', async () => {
    const { launcher, ports } = await launch([], {}, 3);
    const first = pidOf(launcher, 'replica2');
    process.kill(first, 'SIGKILL');
    await launcher.until('it says so', () =>
      /replica2 has exited \(signal SIGKILL\); type "restart replica2"/.test(launcher.stderr),
    );
    const put = await runCli(['put', '7', 'x', '-s', `127.0.0.1:${ports[0]}`]);
    assert.equal(put.code, 0, put.stderr);
    await until('the status says what to do', async () => {
      const { stderr } = await runCli(['status', '-s', `127.0.0.1:${ports[0]}`]);
      return /^replica2 is down: .*\nStart it again/.test(stderr);
    });
    launcher.type('restart replica2');
    await launcher.until('it is back', () => launcher.stderr.includes('replica2 is ready again'));
    assert.notEqual(pidsOf(launcher).get('replica2'), first);
    assert.equal((await runCli(['ping', '-s', `127.0.0.1:${ports[2]}`])).code, 0);
  });

  it('executes interactive commands', async () => {
    const { launcher } = await launch();
    launcher.type('status');
    await launcher.until('the status', () =>
      /replica1 {2}\S+ {2}ready {2}pid/.test(launcher.stderr),
    );
    launcher.type('kill replica1');
    await launcher.until('it ended', () => launcher.stderr.includes('replica1 has exited'));
    launcher.type('restart replica1');
    await launcher.until('it is back', () => launcher.stderr.includes('replica1 is ready again'));
    launcher.type('kill nobody');
    await launcher.until('a refusal', () => launcher.stderr.includes('unknown node "nobody"'));
    launcher.type('dance');
    await launcher.until('a hint', () => launcher.stderr.includes('unknown command "dance"'));
    launcher.type('help');
    await launcher.until('help', () => launcher.stderr.includes('restart <node>'));
  });

  it('adds and removes nodes while running and remembers them after a restart', async () => {
    const place = ['--data-dir', join(folder.path, 'grown')];
    const { launcher, path } = await launch(place);
    launcher.type('add');
    await launcher.until(
      'it has joined',
      () => launcher.stderr.includes('replica2 has joined'),
      60_000,
    );
    launcher.type('remove replica1');
    await launcher.until(
      'it has left',
      () => launcher.stderr.includes('replica1 has left'),
      60_000,
    );
    launcher.signal('SIGTERM');
    await launcher.exited;
    const again = new CliProcess(['cluster', '--replicas', path, '--no-zookeeper', ...place]);
    launched.push(again);
    await again.until('the banner', () => again.stdout.includes('Ctrl-C stops'));
    assert.match(again.stdout, /2 nodes on this machine/);
    assert.match(again.stdout, /replica0 .*\n +replica2 /);
  });

  it('restarts nodes automatically with --restart', async () => {
    const { launcher } = await launch(['--restart']);
    process.kill(pidOf(launcher, 'replica0'), 'SIGKILL');
    await launcher.until('it is back', () => launcher.stderr.includes('replica0 is ready again'));
  });

  it('runs without standard input', async () => {
    const { launcher } = await launch([], { input: '' });
    launcher.signal('SIGTERM');
    assert.equal((await launcher.exited).code, 0);
  });

  it('rejects a second launch on the same ports without affecting the first', async () => {
    const { path, ports, launcher } = await launch();
    const second = await runCli(['cluster', '--no-zookeeper', '--replicas', path]);
    assert.equal(second.code, 2);
    assert.match(second.stderr, new RegExp(`port ${ports[0]} of replica0 is taken.*Stop`));
    assert.equal(second.stdout, '');
    assert.equal(launcher.exit, undefined);
    assert.equal((await runCli(['ping', '-s', `127.0.0.1:${ports[0]}`])).code, 0);
  });

  it('forwards its flags to the nodes', async () => {
    const flags = [
      '--partitioner',
      'byte-ordered',
      '--replication-factor',
      '2',
      '--cluster-name',
      'blue',
    ];
    // Launched without ZooKeeper, which its environment does not change.
    const { ports } = await launch(flags, { env: { QUORATE_ZOOKEEPER: '127.0.0.1:9' } });
    const { stdout } = await runCli(['status', '-o', 'json', '-s', `127.0.0.1:${ports[1]}`]);
    const { partitioner, replicationFactor, clusterName, membership } = JSON.parse(
      stdout,
    ) as Record<string, unknown>;
    assert.deepEqual(
      [partitioner, replicationFactor, clusterName, membership],
      ['byte-ordered', 2, 'blue', 'static'],
    );
  });
});
