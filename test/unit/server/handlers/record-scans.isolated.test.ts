import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Entry } from '../../../../generated/quorate/v1/cluster.ts';
import type { StreamContext } from '../../../../src/server/api/request/engine.ts';
import { scansMax } from '../../../../src/server/handlers/record-scans.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { heapGrowth } from '../../../support/runtime/heap-growth.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

for (const method of ['exportEntries', 'listEntries'] as const) {
  describe(`${method} for a client that stops reading`, () => {
    /** Stores a JSON value. @returns a function that opens a scan and takes its first response. */
    async function prepare(json: unknown) {
      const cluster = await SimulatedCluster.start();
      const value = { kind: 'json', bytes: Buffer.from(JSON.stringify(json)) } as const;
      await cluster.time.settle(cluster.startWrite('replica0', 7, value, 'ALL', 2_000));
      const handle = handlersOf(cluster, 'replica0')[method];
      const request = { keyForm: undefined, live: true, limit: 0, pageToken: Buffer.alloc(0) };
      return async (context: StreamContext = {}) => {
        const scan = (async function* (): AsyncGenerator<{ readonly entries: Entry[] }> {
          yield* handle(request, context);
        })();
        const { value: response } = await cluster.time.settle(scan.next());
        assert.equal(response.entries[0].valueForm.$case, 'json');
        return { response, close: () => cluster.time.settle(scan.return(undefined)) };
      };
    }

    it('does not retain parsed JSON', async () => {
      const open = await prepare(Array.from({ length: 100_000 }, () => ({})));
      const scans = [await open()];
      const bytes = await heapGrowth(async () => {
        for (let count = 0; count < 3; count++) scans.push(await open());
      });
      assert.ok(bytes < 4e6, `three scans retain ${bytes} bytes`);
      assert.equal(scans.length, 4);
    });

    it('charges its records and their encoding to the response quota', async () => {
      const open = await prepare(['x'.repeat(100_000)]);
      let chargedBytes = 0;
      await open({
        retain: ({ bytes }) => {
          chargedBytes = bytes;
        },
      });
      assert.equal(Math.round(chargedBytes / 100_000), 2);
    });

    it('refuses scans over the limit until one is closed', async () => {
      const open = await prepare({});
      const first = await open();
      for (let count = 1; count < scansMax; count++) await open();
      await assert.rejects(open(), { code: 'OVERLOADED' });
      await first.close();
      await open();
      await assert.rejects(open(), { code: 'OVERLOADED' });
    });
  });
}
