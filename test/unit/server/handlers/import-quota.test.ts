import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ImportEntriesResponse_Outcome as Outcome } from '../../../../generated/quorate/v1/cluster.ts';
import { requestsInFlightMax } from '../../../../src/base/limits.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { noResult } from '../../../../src/server/coordinator/batch/batch-writer.ts';
import { entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { textRecord } from '../../model/samples.ts';

async function prepare() {
  const cluster = await SimulatedCluster.start();
  const { coordinator, ring } = cluster.engine('replica0').parts;
  const { importEntries } = handlersOf(cluster, 'replica0');
  // The single-key path, as during an outage.
  coordinator.writeBatch = async () => noResult;
  const start = async (count: number, asNew = true) => {
    const record = textRecord({
      clock: clockAtMs(cluster.host('replica0').realtimeMs()),
      node: 'replica9',
    });
    const entries = Array.from({ length: count }, (_, index) =>
      entryToWire({ key: Buffer.from(`key:${index}`), record }, ring.current),
    );
    return importEntries(
      { entries, asNew, overwrite: asNew, dryRun: false },
      { timeoutMs: 30_000 },
    );
  };
  return { cluster, coordinator, start };
}

describe('large imports', () => {
  it('read and write at most 256 records of a batch at once', async (t) => {
    const { cluster, coordinator, start } = await prepare();
    let inFlightMax = 0;
    for (const name of ['get', 'write'] as const) {
      const call = coordinator[name].bind(coordinator) as (request: unknown) => Promise<never>;
      t.mock.method(coordinator, name, (request: unknown) => {
        inFlightMax = Math.max(inFlightMax, coordinator.inFlight + 1);
        return call(request);
      });
    }
    const { outcomes } = await cluster.time.settle(start(600));
    assert.deepEqual(outcomes, Array(600).fill(Outcome.STORED));
    await cluster.time.advance(1_000);
    assert.deepEqual((await cluster.time.settle(start(600, false))).outcomes, outcomes);
    assert.equal(inFlightMax, 256);
  });

  it('start no further writes after a failure, and report that some may have applied', async (t) => {
    const { cluster, coordinator, start } = await prepare();
    const { mock } = t.mock.method(coordinator, 'write');
    mock.mockImplementationOnce(() => Promise.reject(QuorateError.overloaded({})), 5);
    await assert.rejects(cluster.time.settle(start(600)), { mayHaveApplied: true });
    assert.equal(mock.callCount(), 256);
  });

  it('are refused while two full batches are in progress', async () => {
    const { cluster, start } = await prepare();
    cluster.network.isolate('replica0');
    const running = Promise.allSettled([start(requestsInFlightMax), start(requestsInFlightMax)]);
    await assert.rejects(cluster.time.settle(start(1)), {
      code: 'OVERLOADED',
      message: /already importing 16384 entries/,
      mayHaveApplied: false,
    });
    await cluster.time.settle(running);
    cluster.network.heal();
    await cluster.time.advance(10_000);
    assert.deepEqual((await cluster.time.settle(start(1))).outcomes, [Outcome.STORED]);
  });
});
