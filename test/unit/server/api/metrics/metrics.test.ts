import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ApiStats } from '../../../../../src/server/api/metrics/api-metrics.ts';
import { Metrics } from '../../../../../src/server/api/metrics/metrics.ts';
import type { EngineService } from '../../../../../src/server/api/request/engine.ts';
import { handlersOf } from '../../../../support/cluster/cluster-handlers.ts';
import { HttpTestServer } from '../../../../support/network/http-test-server.ts';
import { SimulatedCluster } from '../../../../support/simulated-cluster.ts';

describe('Metrics', () => {
  it('renders once for concurrent scrapes, and again for a later one', async (t) => {
    const cluster = await SimulatedCluster.start();
    const engine: EngineService = new HttpTestServer().engine;
    Object.defineProperty(engine, 'handlers', { value: handlersOf(cluster, 'replica0') });
    const { mock } = t.mock.method(engine, 'stats');
    const stats = () => ({ connections: 0, unreadBytes: 0, refused: 0 }) as ApiStats;
    const metrics = new Metrics(cluster.host('replica0'), engine, engine.handlers, stats);
    for (const text of await Promise.all([metrics.text(), metrics.text()])) {
      assert.match(text, /^quorate_keys 0$/m);
    }
    assert.equal(mock.callCount(), 1);
    await cluster.put('replica0', 7, 'x', 'ALL');
    assert.match(await metrics.text(), /^quorate_keys 1$/m);
  });
});
