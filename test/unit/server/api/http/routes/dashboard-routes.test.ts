import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { dashboardRoutes } from '../../../../../../src/server/api/http/routes/dashboard-routes.ts';
import type { DashboardState } from '../../../../../../src/server/api/http/routes/dashboard-state.ts';
import type { EngineService } from '../../../../../../src/server/api/request/engine.ts';
import { withNode } from '../../../../../../src/server/ring/ring-nodes.ts';
import { handlersOf } from '../../../../../support/cluster/cluster-handlers.ts';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';
import { addressOf, SimulatedCluster } from '../../../../../support/simulated-cluster.ts';

const samples = [1_000, 2_000, 3_000].map((timeMs) => ({
  timeMs,
  reads: 7,
  writes: 2,
  failed: 0,
  readMsP99: 1.235,
  writeMsP99: undefined,
}));

describe('the dashboard of a node', () => {
  const api = new HttpTestServer();
  let cluster: SimulatedCluster;
  before(async () => {
    cluster = await SimulatedCluster.start();
    const engine = {
      get handlers() {
        return handlersOf(cluster, 'replica0');
      },
    } as unknown as EngineService;
    const samplesAfter = (timeMs: number) => samples.filter((sample) => sample.timeMs > timeMs);
    await api.start(dashboardRoutes({ engine, activity: { samplesAfter } }));
  });
  after(() => api.stop());

  const asBrowser = { headers: { accept: 'text/html,*/*;q=0.8' } };

  it('forbids external resources', async () => {
    const page = await api.fetch('/', asBrowser);
    assert.equal(page.headers.get('content-type'), 'text/html; charset=utf-8');
    assert.match(page.headers.get('content-security-policy') ?? '', /^default-src 'self';/);
    assert.equal(page.headers.get('cache-control'), 'no-cache');
    assert.doesNotMatch(await page.text(), /https?:/);
  });

  it('serves cacheable assets, compressed if the client accepts gzip', async () => {
    const html = await (await api.fetch('/', asBrowser)).text();
    const files = [...html.matchAll(/"\.(\/dashboard\/[^"]+)"/g)].map(([, path = '']) => path);
    assert.equal(files.length, 2);
    const script = await (await api.fetch(files.find((path) => path.endsWith('.js')) ?? '')).text();
    const chunks = (script.match(/chunk-\w+\.js/g) ?? []).map((name) => `/dashboard/${name}`);
    assert.notEqual(chunks.length, 0);
    for (const path of [...files, ...chunks]) {
      const [zipped, plain] = await Promise.all([
        api.fetch(path, { headers: { 'accept-encoding': 'gzip' } }),
        api.fetch(path, { headers: { 'accept-encoding': 'identity' } }),
      ]);
      assert.match(zipped.headers.get('cache-control') ?? '', /immutable/);
      assert.equal(zipped.headers.get('content-encoding'), 'gzip');
      assert.ok(Number(zipped.headers.get('content-length')) < 40_000);
      assert.equal(plain.headers.get('content-encoding'), null);
      assert.equal(await zipped.text(), await plain.text());
    }
  });

  it('serves no other files', async () => {
    for (const path of ['..%2F..%2Fpackage.json', '%2e%2e/index.html', 'index.html', 'page.js']) {
      assert.equal((await api.fetch(`/dashboard/${path}`)).status, 404, path);
    }
  });

  it('returns a health summary outside a browser', async () => {
    const line = async () => (await api.fetch('/')).text();
    assert.equal(await line(), 'All is well: any one node may fail\n');
    cluster.kill('replica2');
    await cluster.time.advance(3_000);
    assert.equal(await line(), 'replica2 is down: QUORUM reads and writes are still available\n');
    await cluster.time.settle(cluster.boot('replica2'));
    await cluster.time.advance(3_000);
  });

  it('returns new activity samples and the availability of each token range', async () => {
    const ask = async (afterMs: number) =>
      (await (await api.fetch(`/dashboard/state?after=${afterMs}`)).json()) as DashboardState;
    const { activity, reach, tokenRanges } = await ask(2_000);
    assert.deepEqual(activity, [
      { timeMs: 3_000, reads: 7, writes: 2, failed: 0, readMsP99: 1.235 },
    ]);
    assert.deepEqual([tokenRanges.length, reach], [4, ['all', 'all', 'all', 'all']]);
    assert.equal((await ask(0)).activity.length, 3);
  });

  it('reports a node that is being added as down only if it does not connect', async () => {
    const { ringChanges } = cluster.engine('replica0').parts;
    cluster.add('replica4');
    await cluster.time.settle(ringChanges.decide((ring) => withNode(ring, addressOf('replica4'))));
    const ask = async () => (await (await api.fetch('/dashboard/state')).json()) as DashboardState;
    await cluster.time.advance(2_000);
    const { nodes, headline } = await ask();
    assert.equal(nodes.at(-1)?.liveness, 'unknown');
    assert.deepEqual([headline.state, headline.advice], ['All is well', undefined]);
    await cluster.time.advance(10_000);
    assert.equal((await ask()).headline.state, 'replica4 is down');
  });
});
