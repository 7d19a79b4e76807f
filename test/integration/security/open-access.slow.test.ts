/** A node without users listens beyond loopback only if its operator says so. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, it } from 'node:test';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { formatHostPort } from '../../../src/model/node-address.ts';
import { systemResolver } from '../../../src/runtime/host-resolver.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import {
  describeInPrivateNetwork,
  networkHost,
  setHosts,
} from '../../support/network/private-network.ts';
import { CliProcess, runCli, temporaryFolder, until } from '../../support/processes.ts';

const port = 9090;
const insecure = { QUORATE_INSECURE: 'true' };
const refusal = /has no users.* set QUORATE_INSECURE=true \(or pass --insecure\).* --users/;
const conflict = /--insecure conflicts with --users and --secure.* unset QUORATE_INSECURE/;
const running: CliProcess[] = [];
let folder: ReturnType<typeof temporaryFolder>;

const at = (name: string): string => join(folder.path, name);
const listNode = (host: string): void => writeFileSync(at('replicas.txt'), `n0 ${host} ${port}\n`);

function launch(line: string, env: Record<string, string> = {}): CliProcess {
  const options = { cwd: folder.path, env: { QUORATE_IN_MEMORY: 'false', ...env } };
  const started = new CliProcess(line.split(' '), options);
  running.push(started);
  return started;
}

async function start(line: string, env?: Record<string, string>): Promise<CliProcess> {
  const node = launch(line, env);
  await node.until('it is ready', () => node.isReady || node.stdout.includes('Ctrl-C'));
  return node;
}

async function assertRefused(node: CliProcess, message: RegExp = refusal): Promise<void> {
  await until('it starts or exits', () => node.exit !== undefined || node.isReady, 30_000);
  assert.match(node.stderr, message);
  assert.equal(node.exit?.code, 2);
}

async function assertServes(host: string, ownPort = port, certificate?: string): Promise<void> {
  const address = formatHostPort({ host, port: ownPort });
  const client = new NodeClient(address, {
    timeoutMs: 10_000,
    ...(certificate && { certificate }),
  });
  try {
    const { version } = await client.increment('count', 1n);
    assert.equal((await client.get('count')).version, version);
  } finally {
    client.close();
  }
}

describeInPrivateNetwork('a node without users', { url: import.meta.url }, () => {
  beforeEach(() => {
    folder = temporaryFolder();
    listNode(networkHost);
  });
  afterEach(async () => {
    for (const each of running) each.signal('SIGTERM');
    await Promise.all(running.splice(0).map(({ exited }) => exited));
    folder.remove();
  });
  describeRefusals();
  describeAdvice();
  describeHostNames();
});

function describeRefusals(): void {
  for (const [listed, flags] of [
    [networkHost, ''],
    [networkHost, ' --in-memory'],
    [networkHost, ' --workers=1'],
    [networkHost, ' --insecure=false'],
    ['127.0.0.1', ' --host=0.0.0.0'],
    ['127.0.0.1', ' --host=0'],
  ] as const) {
    it(`is refused at ${listed}${flags}, and creates no file`, async () => {
      listNode(listed);
      await assertRefused(launch(`replica n0${flags}`));
      assert.deepEqual(readdirSync(folder.path), ['replicas.txt']);
    });
  }

  it("listens on its listed host if an empty QUORATE_HOST cancels the image's default", async () => {
    const image = { DEFAULT_QUORATE_HOST: '0.0.0.0' };
    listNode('127.0.0.1');
    await assertRefused(launch('replica n0', image));
    await start('replica n0', { ...image, QUORATE_HOST: '' });
    await assertServes('127.0.0.1');
  });

  it('starts if it listens on loopback, whatever the replicas file lists', async () => {
    await start('replica n0 --host=127.0.0.1');
    await assertServes('127.0.0.1');
  });

  it('is refused before it joins, and again at the address that its ring has stored', async () => {
    await start('replica n0 --insecure');
    const joining = `replica n1 9091 --data-dir=n1 --join=${networkHost}:${port}`;
    mkdirSync(at('n1'));
    await assertRefused(launch(joining));
    assert.deepEqual(readdirSync(at('n1')), []);
    const status = await runCli(['status', '-s', `${networkHost}:${port}`]);
    assert.match(status.stdout, /n0/);
    assert.doesNotMatch(status.stdout, /n1/);

    const joined = await start(joining, insecure);
    await assertServes(networkHost, 9091);
    await joined.kill();
    const files = readdirSync(at('n1'));
    await assertRefused(launch('replica n1 --data-dir=n1'));
    await assertRefused(launch(`${joining} --rebuild`));
    assert.deepEqual(readdirSync(at('n1')), files);
  });
}

function describeAdvice(): void {
  it('serves with the variable, the flag or the config key', async () => {
    writeFileSync(at('config.json'), '{"insecure": true}');
    for (const [flags, env] of [
      ['', insecure],
      [' --insecure'],
      [' --config=config.json'],
    ] as const) {
      const node = await start(`replica n0${flags}`, env);
      await assertServes(networkHost);
      await node.kill();
    }
  });

  it('is refused with TLS alone, and serves with users once the variable is unset', async () => {
    await runCli(['user', 'add', 'ops', 'admin', '--certificate-only'], { cwd: folder.path });
    await runCli(['certificates', 'ops'], { cwd: folder.path });
    const tls = 'replica n0 --certificate=certificates/nodes/n0.pem';
    await assertRefused(launch(tls));
    const secured = `${tls} --users=users.txt`;
    await assertRefused(launch(secured, insecure), conflict);
    assert.equal(existsSync(at('.quorate')), false);
    await start(secured);
    await assertServes(networkHost, port, at('certificates/users/ops.pem'));
  });

  it('is refused in quorate cluster, which serves with --insecure or --secure', async () => {
    const cluster = 'cluster --no-zookeeper';
    await assertRefused(launch(cluster));
    await assertRefused(launch(`${cluster} --secure`, insecure), conflict);
    assert.equal(existsSync(at('.quorate')), false);
    const open = await start(`${cluster} --insecure`);
    await assertServes(networkHost);
    open.signal('SIGTERM');
    await open.exited;
    await start(`${cluster} --secure`);
    await assertServes(networkHost, port, at('.quorate/security/users/admin.pem'));
  });
}

function describeHostNames(): void {
  it('starts if its name resolves to 127.0.1.1, or also to an address that it cannot bind', async () => {
    listNode('db1');
    for (const hosts of ['127.0.1.1 db1', '127.0.1.1 db1\n10.99.0.9 db1']) {
      setHosts(hosts);
      const node = await start('replica n0');
      await assertServes('127.0.1.1');
      await node.kill();
    }
  });

  it('keeps the message for an address that the machine does not have', async () => {
    listNode('10.99.0.9');
    await assertRefused(launch('replica n0'), /this machine does not have that address/);
  });

  it('waits for its name to resolve, and then judges the address', async () => {
    listNode('db1');
    const resolvedLate = async (ip: string): Promise<CliProcess> => {
      setHosts('');
      const node = launch('replica n0');
      await node.until('it waits', () => node.stderr.includes('host name to resolve'));
      setHosts(`${ip} db1`);
      return node;
    };
    await assertRefused(await resolvedLate(networkHost));
    assert.equal(existsSync(at('.quorate')), false);
    const local = await resolvedLate('127.0.1.1');
    await local.until('it is ready', () => local.isReady);
  });

  it('is refused if its name has moved to a network address by the time it listens', async () => {
    setHosts('127.0.1.1 moving');
    const replicas = [{ name: 'n0', host: 'moving', port }];
    const options = { node: 'n0', replicas, mode: 'BOTH' } as const;
    const node = await QuorateNode.open({ logger: silentLogger }, options);
    setHosts(`${networkHost} moving`);
    const hasMoved = async () =>
      (await systemResolver.resolve('moving', 1_000))[0]?.address === networkHost;
    await until('the name has moved', hasMoved);
    await assert.rejects(node.start(), refusal).finally(() => node.stop());
    await assert.rejects(assertServes(networkHost), { code: 'CONNECTION_FAILED' });
  });
}
