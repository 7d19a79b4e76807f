import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { ActivityHistory } from '../../../../src/server/api/metrics/activity-history.ts';
import { CallCounts } from '../../../../src/server/api/metrics/call-counts.ts';
import type { Handlers } from '../../../../src/server/api/request/engine.ts';
import { keyHandlers } from '../../../../src/server/handlers/key-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

describe('cluster request activity', () => {
  it('is known to every node, whichever node coordinates', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 4 });
    const servers = cluster.names.map((name) => {
      const host = cluster.host(name);
      const engine = cluster.engine(name);
      const calls = new CallCounts(host);
      const { get } = calls.counted(
        keyHandlers(engine.parts.coordinator, engine.parts.ring) as Handlers,
      );
      const history = new ActivityHistory(host, calls, engine);
      history.start();
      return { get, history };
    });
    const request = { kind: 'get', key: encodeText('7'), level: 'QUORUM' } as const;
    for (let second = 0; second < 5; second++) {
      for (const { get } of servers.slice(1)) {
        void get({ ...request, isExplained: false }, { timeoutMs: 500 });
      }
      await cluster.time.advance(1_000);
    }
    await cluster.time.advance(3_000);
    for (const { history } of servers) {
      const reads = history.samplesAfter(0).map((sample) => sample.reads);
      assert.equal(
        reads.reduce((total, count) => total + count, 0),
        15,
        `${reads}`,
      );
    }
  });
});
