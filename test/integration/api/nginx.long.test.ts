/** Clients and browsers that can reach the nodes only through nginx, with its defaults and as shipped. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { after, before, describe, it, type TestContext } from 'node:test';
import { transformSync } from 'esbuild';
import type { Page } from 'playwright-core';
import { QuorateClient } from '../../../src/client/index.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { launchBrowser, skipWithoutBrowser } from '../../support/dashboard/browser.ts';
import { LockConnection } from '../../support/network/lock-connection.ts';
import { shippedConfig, skipWithoutNginx, startNginx } from '../../support/network/nginx.ts';
import { freePorts, until } from '../../support/processes.ts';

/** Until the first node dies it serves every request, so killing it interrupts every stream. */
function stockConfig(
  [first, ...others]: readonly number[],
  httpPort: number,
  grpcPort: number,
): string {
  const backups = others.map((port) => `server 127.0.0.1:${port} backup;`).join(' ');
  return `upstream nodes { server 127.0.0.1:${first}; ${backups} }
    server { listen 127.0.0.1:${httpPort}; location /quorate/ { proxy_pass http://nodes/; } }
    server { listen 127.0.0.1:${grpcPort} http2; location / { grpc_pass grpc://nodes; } }`;
}

async function startProxiedCluster(configOf: typeof stockConfig) {
  const [httpPort = 0, grpcPort = 0, ...advertised] = await freePorts(5);
  const replicas = advertised.map((port, index) => ({
    name: `n${index}`,
    host: '127.0.0.1',
    port,
  }));
  // The nodes do not listen on the ports that they advertise, so clients cannot bypass the proxy.
  const options = { replicas, port: 0, mode: 'BOTH', allowedHosts: ['nodes'] } as const;
  const nodes = await Promise.all(
    replicas.map(({ name }) =>
      QuorateNode.open({ logger: silentLogger }, { ...options, node: name }),
    ),
  );
  const ports = await Promise.all(nodes.map(async (node) => (await node.listen()).port));
  await Promise.all(nodes.map((node) => node.start()));
  await until('the nodes have met', () =>
    nodes.every((node) => replicas.filter(({ name }) => node.hasMet(name)).length === 2),
  );
  const stopNginx = await startNginx(configOf(ports, httpPort, grpcPort));
  return {
    nodes,
    url: `http://127.0.0.1:${httpPort}/quorate`,
    grpcAddress: `127.0.0.1:${grpcPort}`,
    target: `quorate://127.0.0.1:${grpcPort}?timeout=20s`,
    stop: () => Promise.all([stopNginx(), ...nodes.map((node) => node.kill())]),
  };
}

async function startExampleService(context: TestContext, target: string): Promise<string> {
  const cwd = new URL('../../../../', import.meta.url);
  const source = readFileSync(new URL('examples/web-service/src/service.ts', cwd), 'utf8');
  const args = ['--input-type=module', '--eval', transformSync(source, { loader: 'ts' }).code];
  const env = { ...process.env, QUORATE_URL: target, PORT: '0' };
  const service = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] });
  context.after(() => service.kill('SIGKILL'));
  const [line] = await Promise.race([once(service.stdout, 'data'), once(service, 'exit')]);
  return `http://127.0.0.1:${/listening on (\d+)/.exec(String(line))?.[1] ?? assert.fail()}`;
}

/** Opens the dashboard, and an EventSource that collects the changed keys in `seen`. */
async function openDashboard(context: TestContext, url: string): Promise<Page> {
  const browser = await launchBrowser();
  context.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(url);
  await page.evaluate(`new Promise((resolve) => {
    globalThis.seen = new Set();
    new EventSource('v1/watch?prefix=event:').onmessage = ({ data }) => {
      for (const { textKey } of JSON.parse(data).changes ?? []) seen.add(textKey);
      resolve();
    };
  })`);
  return page;
}

for (const [name, configOf] of Object.entries({ stock: stockConfig, shipped: shippedConfig })) {
  describe(`nginx with the ${name} configuration`, { skip: skipWithoutNginx }, () => {
    let cluster: Awaited<ReturnType<typeof startProxiedCluster>>;
    let client: QuorateClient;
    before(async () => {
      cluster = await startProxiedCluster(configOf);
      client = await QuorateClient.connect(cluster.target);
    });
    after(async () => {
      await client?.close();
      await cluster.stop();
    });

    it('carries a pipeline of several megabytes', async () => {
      const values = [200, 900, 1, 600, 600, 200, 1_000].map((kilobytes) =>
        'é'.repeat(kilobytes * 500),
      );
      await Promise.all(values.map((value, index) => client.put(`large:${index}`, value)));
      for (const [index, value] of values.entries())
        assert.ok((await client.get(`large:${index}`)) === value);
    });

    it('applies its size limit only to the call that exceeds it', async () => {
      const largest = client.put('largest', 'x'.repeat(1024 * 1024));
      const rejection = {
        code: 'INVALID_VALUE',
        mayHaveApplied: false,
        message: /client_max_body_size/,
      };
      await Promise.all([
        name === 'stock' ? assert.rejects(largest, rejection) : largest,
        client.put('small', 'x'),
      ]);
    });

    it('leaves keys with slashes unchanged', async () => {
      const path = `${name === 'stock' ? '?key=' : ''}${encodeURIComponent('a//b/../c?%')}`;
      await fetch(`${cluster.url}/v1/keys/${path}`, { method: 'PUT', body: 'exact' });
      assert.equal(await client.get('a//b/../c?%'), 'exact');
    });

    it('keeps the example service, the dashboard and SSE working when a node dies', {
      skip: skipWithoutBrowser,
    }, async (context) => {
      await client.put('config:calls-a-minute', 5_000);
      const [service, page] = await Promise.all([
        startExampleService(context, cluster.target),
        openDashboard(context, cluster.url),
      ]);
      const login = await fetch(`${service}/login/ada`, { method: 'POST' });
      const headers = { cookie: login.headers.get('set-cookie')?.split(';')[0] ?? '' };
      await page.getByRole('button', { name: 'config:calls-a-minute' }).click();
      await page.locator('.said', { hasText: '5000' }).waitFor();

      await cluster.nodes[0]?.kill();
      assert.equal(await (await fetch(`${service}/me`, { headers })).json(), 'ada');
      assert.equal(await client.get('config:calls-a-minute'), 5_000);
      for (let index = 0; index < 6; index++)
        await client.put(`event:${index}`, 'x'.repeat(400_000));
      await client.put('config:calls-a-minute', 7_000);

      await until(
        'the service has the new limit',
        async () => (await fetch(`${service}/me`)).headers.get('x-ratelimit-limit') === '7000',
      );
      await page.locator('tr.down', { hasText: 'n0' }).waitFor();
      await page.locator('.said', { hasText: '7000' }).waitFor();
      await until(
        'the browser has every event',
        async () => (await page.evaluate('seen.size')) === 6,
      );
    });
  });
}

describe('lock waiters behind the shipped configuration', { skip: skipWithoutNginx }, () => {
  let cluster: Awaited<ReturnType<typeof startProxiedCluster>>;
  let connection: LockConnection;
  before(async () => {
    // These stand for nginx's defaults of 60 s.
    const timeouts = 'proxy_read_timeout 200ms; grpc_read_timeout 200ms;';
    cluster = await startProxiedCluster((...ports) => timeouts + shippedConfig(...ports));
    connection = await LockConnection.open(cluster.grpcAddress);
  });
  after(async () => {
    connection?.close();
    await cluster.stop();
  });

  it('outlast the default read timeout over gRPC and Connect', async () => {
    const leases = await Promise.all(['grpc', 'connect'].map((name) => connection.acquire(name)));
    const overGrpc = connection.acquire('grpc');
    const overConnect = await fetch(`${cluster.url}/quorate.v1.LockService/Acquire`, {
      method: 'POST',
      headers: { 'content-type': 'application/connect+json' },
      body: envelope(Buffer.from('{"name": "connect"}')),
    });
    const idleWatch = await fetch(`${cluster.url}/v1/watch?prefix=idle:`);
    await assert.rejects(idleWatch.text(), 'a later call reaches the default timeout');
    await Promise.all(leases.map((lease) => connection.release(lease)));
    assert.notEqual(await overGrpc, '');
    assert.match(await overConnect.text(), /"acquired":true/);
  });

  it('leave streams for the holder', async () => {
    const lease = await connection.acquire('herd');
    for (let count = 0; count < 10; count++) connection.watch();
    for (let count = 0; count < 400; count++) connection.wait('herd', 'grpc');
    await until('246 waiters remain', () => connection.refusals.length === 400 - 246);
    assert.deepEqual(new Set(connection.refusals), new Set(['503']));
    assert.equal(await connection.release(lease), true);
  });
});

it('the shipped configuration retries a write only if no node has received it', {
  skip: skipWithoutNginx,
}, async (context) => {
  const [httpPort = 0, grpcPort = 0, closedPort = 0, port = 0] = await freePorts(4);
  const received: unknown[] = [];
  const node = createServer(async (request, response) => {
    received.push(`${request.method} ${request.url} ${await request.toArray()}`);
    if (request.url === '/crash') request.socket.destroy();
    else response.end();
  });
  await once(node.listen(port, '127.0.0.1'), 'listening');
  context.after(await startNginx(shippedConfig([closedPort, port, port], httpPort, grpcPort)));
  context.after(() => node.close());
  const statuses: number[] = [];
  for (const path of ['first', 'second', 'crash']) {
    statuses.push(
      (await fetch(`http://127.0.0.1:${httpPort}/quorate/${path}`, { method: 'PUT', body: 'x' }))
        .status,
    );
  }
  assert.deepEqual(received, ['PUT /first x', 'PUT /second x', 'PUT /crash x']);
  assert.deepEqual(statuses, [200, 200, 502]);
});
