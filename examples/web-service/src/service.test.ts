/** Tests two instances of the service against an in-process cluster whose nodes fail in turn. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { TestCluster } from 'quorate/testing';

describe('the web service', () => {
  let cluster: TestCluster;
  const processes: ChildProcess[] = [];
  const urls: string[] = [];
  /** One output line per report, containing its scheduled time. */
  const reports: string[] = [];

  before(async () => {
    cluster = await TestCluster.start({ nodes: 4 });
    for (let index = 0; index < 2; index++) {
      const service = startService(cluster.connectionString);
      processes.push(service);
      const [line] = await once(service.stdout, 'data');
      urls.push(`http://127.0.0.1:${/\d+/.exec(String(line))?.[0]}`);
      service.stdout.on('data', (chunk) => {
        reports.push(...(String(chunk).match(/^report of .+$/gm) ?? []));
      });
    }
  });

  after(async () => {
    for (const service of processes) {
      service.kill('SIGTERM');
      await once(service, 'exit');
    }
    await cluster.stop();
  });

  it('preserves sessions, the rate limit and the schedule as each node fails in turn', async () => {
    const login = await fetchWithRetry(`${urls[0]}/login/ada`, { method: 'POST' });
    const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? '';
    let left = Number(login.headers.get('x-ratelimit-remaining'));
    for (const node of ['replica0', 'replica1', 'replica2', 'replica3']) {
      await cluster.kill(node);
      for (const url of urls) {
        const found = await fetchWithRetry(`${url}/me`, { headers: { cookie } });
        assert.equal(await found.json(), 'ada');
        // The limiter fails open, so a request that coincides with the failure may not be counted.
        const now = found.headers.get('x-ratelimit-remaining');
        assert.ok(now === null || Number(now) < left, 'the instances do not share a counter');
        left = Number(now ?? left);
      }
      const before = reports.length;
      while (reports.length === before) await sleep(50);
      await cluster.restart(node);
    }
    assert.equal(new Set(reports).size, reports.length);
  });

  it('exits if its port is taken', async (context) => {
    const service = startService(cluster.connectionString, new URL(urls[0] ?? '').port);
    context.after(() => service.kill('SIGKILL'));
    for await (const output of service.stdout) assert.doesNotMatch(String(output), /listening/);
    assert.equal(service.exitCode ?? (await once(service, 'exit'))[0], 1);
  });

  it('enforces a rate limit that is changed at runtime', async () => {
    const client = await cluster.connect();
    await client.put('config:calls-a-minute', 40);
    for (const url of urls) {
      const limit = async () => (await fetch(`${url}/me`)).headers.get('x-ratelimit-limit');
      while ((await limit()) !== '40') await sleep(50);
    }
    const statuses = new Set<number>();
    for (let call = 0; call < 50; call++)
      statuses.add((await fetch(`${urls[call % 2]}/me`)).status);
    assert.deepEqual([...statuses], [401, 429]);
  });
});

/** Retries server errors, which can occur when a node fails. */
async function fetchWithRetry(url: string, options: RequestInit): Promise<Response> {
  const response = await fetch(url, options);
  return response.status < 500 ? response : fetchWithRetry(url, options);
}

function startService(url: string, port = '0') {
  return spawn(process.execPath, [fileURLToPath(new URL('service.js', import.meta.url))], {
    env: {
      ...process.env,
      QUORATE_URL: url,
      PORT: port,
      // Each second instead of each night.
      REPORT_AT: '* * * * * *',
    },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}
