import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const request = { key: Uint8Array.of(7), timeoutMs: 2_000, isExplained: false } as const;

describe('a key that is written several times per round trip', () => {
  for (const nodes of [3, 4]) {
    it(`can be read at QUORUM through each of ${nodes} nodes`, async () => {
      const cluster = await SimulatedCluster.start({ nodes, isDurable: true });
      const { time, names } = cluster;
      cluster.network.delayMs = () => 25 + 10 * cluster.random.fraction();
      let writes = 0;
      const write = () => {
        const { coordinator } = cluster.engine(names[writes++ % nodes] ?? '').parts;
        void coordinator.write({ ...request, level: 'QUORUM', value: textValue(`${writes}`) });
        time.at(time.nowMs + 3, write);
      };
      write();
      await time.advance(500);
      for (const node of [...names, ...names]) {
        const startMs = time.nowMs;
        assert.notEqual(await cluster.get(node, 7), undefined);
        assert.ok(time.nowMs - startMs < 500, `${node} took ${time.nowMs - startMs} ms`);
      }
    });
  }
});

describe('a weak write', () => {
  it('gets a version with an odd clock value', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    for (const level of ['ONE', 'TWO', 'THREE'] as const) {
      const { version } = await cluster.put('replica0', 7, level, level);
      assert.equal(version.clock % 2n, 1n, level);
    }
  });
});
