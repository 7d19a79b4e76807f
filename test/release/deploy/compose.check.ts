import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import { checkout, execute, outputOf } from '../../support/cli/installation.ts';
import { until } from '../../support/processes.ts';
import { zookeeperInstallation } from '../../support/zookeeper/zookeeper.ts';
import { createNetwork, gateway, image, publish, Sandbox, volume, waitMs } from './sandbox.ts';

interface Service {
  readonly build?: unknown;
  readonly command: string[];
  readonly environment: Record<string, string>;
  readonly healthcheck?: { test: ['CMD', string, ...string[]] };
  readonly ports?: { host_ip: string }[];
  readonly volumes: { type: string; source: string; target: string }[];
}

const { ENTRYPOINT = [], CMD = [], HEALTHCHECK = [] } = image.commands;
const started: Sandbox[] = [];
const { services }: { services: Record<string, Service> } = JSON.parse(
  await outputOf(checkout, ['docker-compose', '--profile=monitoring', 'config', '--format=json']),
);

function start({ command, environment: env, volumes }: Service): Sandbox {
  const mounts = volumes.map(({ type, source, target }) => ({
    source: type === 'bind' ? source : volume(source),
    target,
  }));
  const sandbox = new Sandbox({ command: [...ENTRYPOINT, ...command], env, mounts });
  started.push(sandbox);
  return sandbox;
}

function startAlone(
  source: string,
  command = CMD,
  environment: Service['environment'] = { QUORATE_INSECURE: 'true' },
): Sandbox {
  const volumes = [{ type: 'volume', source, target: '/var/lib/quorate' }];
  return start({ command, environment, volumes });
}

const untilHealthy = (node: Sandbox) =>
  node.until(async () => (await node.exec(HEALTHCHECK)).code === 0);

describe('the image and the compose file', () => {
  before(createNetwork);
  after(() => {
    for (const sandbox of started) sandbox.kill();
  });

  it('refuses to run without users until it is told to', async () => {
    const node = startAlone('single', CMD, {});
    await node.expectExit(2);
    assert.match(node.log, /set QUORATE_INSECURE=true/);
  });

  it('runs one node, stops on SIGTERM and keeps its data', async () => {
    const first = startAlone('single');
    await untilHealthy(first);
    assert.match(
      await (
        await fetch(`http://${first.address}:9090/`, { headers: { accept: 'text/html' } })
      ).text(),
      /<script/,
    );
    assert.equal((await first.exec(['quorate', 'put', 'greeting', 'hello'])).code, 0);
    await first.terminate();
    const second = startAlone('single');
    await untilHealthy(second);
    assert.equal((await second.exec(['quorate', 'get', 'greeting'])).stdout.trim(), 'hello');
    await second.terminate();
  });

  it('listens only on the host of a config file', async () => {
    writeFileSync(join(volume('configured'), 'node.json'), '{ "host": "127.0.0.1" }');
    const node = startAlone('configured', CMD, { QUORATE_CONFIG: '/var/lib/quorate/node.json' });
    await untilHealthy(node);
    await assert.rejects(fetch(`http://${node.address}:9090/healthz`));
    await node.terminate();
  });

  it('is unhealthy and stops on SIGTERM while it waits to join', async () => {
    const node = startAlone('joiner', ['replica', 'late', '--join', 'seed:9090']);
    await node.until(() => /unknown host.*cannot join yet/.test(node.log));
    assert.equal((await node.exec(HEALTHCHECK)).code, 1);
    await node.terminate(143);
  });

  it('publishes on loopback only and mounts files that exist', () => {
    for (const { ports = [], volumes } of Object.values(services)) {
      for (const port of ports) assert.equal(port.host_ip, '127.0.0.1');
      for (const { type, source } of volumes)
        assert.ok(type !== 'bind' || existsSync(source), source);
    }
  });

  it("serves a client that cannot resolve the nodes' names, also with a node killed", async (t) => {
    const { java, classPath } = zookeeperInstallation() ?? assert.fail('install ZooKeeper');
    const flags = ['-Dzookeeper.admin.enableServer=false', '-cp', classPath];
    const main = ['org.apache.zookeeper.server.ZooKeeperServerMain', '2181', volume('zookeeper')];
    const zookeeper = spawn(java, [...flags, ...main], { stdio: 'ignore' });
    t.after(() => zookeeper.kill());
    const [, ...check] = services['zookeeper']?.healthcheck?.test ?? assert.fail('no health check');
    // A starting ZooKeeper may never answer a probe. Docker ends a health check after 30 s.
    const probe = () => execute(checkout, ['timeout', '30', ...check]);
    await until('ZooKeeper', async () => (await probe()).code === 0, waitMs);
    publish('zookeeper', [gateway]);
    const nodes = Object.entries(services)
      .filter(([, { build }]) => build !== undefined)
      .map(([name, service]) => {
        const node = start(service);
        publish(name, [node.address]);
        return node;
      });
    for (const node of nodes) await untilHealthy(node);
    const status = await nodes[0]?.exec(['quorate', 'status', '--wait']);
    assert.equal(status?.code, 0, status?.stderr);
    const client = await QuorateClient.connect(
      `quorate://${nodes.map(({ address }) => `${address}:9090`)}`,
    );
    t.after(() => client.close());
    for (let key = 0; key < 30; key++) await client.put(`key:${key}`, `value:${key}`);
    nodes[0]?.kill();
    for (let key = 0; key < 30; key++) assert.equal(await client.get(`key:${key}`), `value:${key}`);
    for (let key = 0; key < 30; key++) await client.increment(`counter:${key}`);
  });
});
