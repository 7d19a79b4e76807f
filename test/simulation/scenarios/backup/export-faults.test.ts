import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { viewsCapability } from '../../../../src/server/peers/identity/handshake.ts';
import { type ViewFault, viewFaults } from '../../../../src/server/protocol/view-messages.ts';
import type { CorruptKeys } from '../../../../src/server/storage/records/corrupt-keys.ts';
import type { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import {
  ExportReader,
  intercept,
  nodesWithViews,
  oldValues,
  putAll,
  startCluster,
} from './export-setup.ts';

const peers = ['replica1', 'replica2'];

function assertFails(reader: ExportReader, fault: ViewFault, node: string): Promise<void> {
  return assert.rejects(reader.readAll(), (error: unknown) => {
    const { code, message } = QuorateError.from(error);
    assert.equal(code, fault === 'unsupported' ? 'UNIMPLEMENTED' : 'REPLICA_FAILURE', message);
    assert.match(message, new RegExp(`${viewFaults[fault]} \\([^)]*${node}.*--live`));
    return true;
  });
}

/** Starts a cluster in which some nodes do not announce views, and records their view requests. */
async function startMixedCluster(earlier: readonly string[]) {
  const received: string[] = [];
  const cluster = await startCluster({}, ({ network }) => {
    network.onSend = (from, to, frame) => {
      if (frame.kind === 'requests' && earlier.includes(to))
        received.push(...frame.requests.map(({ request }) => request.operation));
      if (frame.kind !== 'welcome' || !earlier.includes(from)) return;
      const { release } = frame.hello;
      const capabilities = release.capabilities.filter((name) => name !== viewsCapability);
      Object.assign(release, { capabilities });
    };
  });
  return { cluster, viewRequests: () => received.filter((name) => name.endsWith('-view')) };
}

/** Starts an export while `replica2` is down, which then returns without a view. */
async function startWithTwoViews(cluster: SimulatedCluster): Promise<ExportReader> {
  cluster.kill('replica2');
  const reader = await ExportReader.start(cluster);
  await cluster.time.settle(cluster.boot('replica2'));
  await cluster.time.advance(3_000);
  return reader;
}

const scenarios: Record<ViewFault, () => Promise<void>> = {
  async unsupported() {
    const { cluster, viewRequests } = await startMixedCluster(peers);
    await assertFails(new ExportReader(cluster), 'unsupported', 'replica1, replica2');
    assert.deepEqual(viewRequests(), []);
  },
  async unavailable() {
    const cluster = await startCluster();
    const reader = await startWithTwoViews(cluster);
    cluster.kill('replica1');
    await assertFails(reader, 'unavailable', 'replica1, replica2');
  },
  async busy() {
    const cluster = await startCluster();
    Object.assign(cluster.capacity, { viewsMax: 2 });
    const running = [await ExportReader.start(cluster), await ExportReader.start(cluster)];
    await assertFails(new ExportReader(cluster), 'busy', 'replica1');
    for (const reader of running) assert.deepEqual(await reader.readAll(), oldValues);
  },
  async recovering() {
    const cluster = await startCluster();
    // A real doubt ends long before the export stops retrying.
    for (const node of peers) {
      const { proposals } = cluster.engine(node).parts.storage;
      Object.defineProperty(proposals, 'doubtedCount', { value: 1 });
    }
    await assertFails(new ExportReader(cluster), 'recovering', 'replica1, replica2');
  },
  async slow() {
    const cluster = await startCluster();
    for (const node of peers)
      intercept(cluster, node, 'keep-view', (handle) => cluster.host(node).schedule(600, handle));
    await assertFails(new ExportReader(cluster), 'slow', 'replica1, replica2');
  },
  async corrupt() {
    const cluster = await startCluster();
    const reader = await startWithTwoViews(cluster);
    (cluster.engine('replica1').parts.storage.corrupt as CorruptKeys).report(Uint8Array.of(200));
    await assertFails(reader, 'corrupt', 'replica1');
  },
  async moved() {
    const cluster = await startCluster({ nodes: 4 });
    const reader = await ExportReader.start(cluster);
    await cluster.time.settle(cluster.leave('replica0', 'replica3'));
    await cluster.time.advance(1_000);
    await assertFails(reader, 'moved', 'replica1');
  },
  async abandoned() {
    const cluster = await startCluster();
    const reader = await ExportReader.start(cluster);
    cluster.network.isolate('replica0');
    await cluster.time.advance(31_000);
    assert.deepEqual(nodesWithViews(cluster), ['replica0']);
    cluster.network.heal();
    await cluster.time.advance(5_000);
    await assertFails(reader, 'abandoned', 'replica1, replica2');
  },
  async unread() {
    const cluster = await startCluster();
    const reader = await ExportReader.start(cluster);
    await cluster.time.advance(59_000);
    assert.deepEqual(nodesWithViews(cluster), cluster.names);
    await cluster.time.advance(3_000);
    assert.deepEqual(nodesWithViews(cluster), []);
    await assertFails(reader, 'unread', 'replica1');
  },
  async 'too-large'() {
    const cluster = await startCluster();
    Object.assign(cluster.capacity, { savedRecordBytesMax: 2_000 });
    const reader = await ExportReader.start(cluster);
    await putAll(cluster, 'new');
    assert.deepEqual(nodesWithViews(cluster), []);
    await assertFails(reader, 'too-large', 'replica1');
  },
  async unknown() {
    const cluster = await startCluster();
    const reader = await startWithTwoViews(cluster);
    cluster.kill('replica1');
    await cluster.time.settle(cluster.boot('replica1'));
    await cluster.time.advance(3_000);
    await assertFails(reader, 'unknown', 'replica1');
  },
};

describe('an export that cannot hold one instant', () => {
  for (const [fault, scenario] of Object.entries(scenarios))
    it(`says that ${viewFaults[fault as ViewFault]}`, scenario);

  it('does not read a view that opened after the instant', async () => {
    const cluster = await startCluster();
    cluster.network.delayMs = (from, to) => (from === 'replica0' && to === 'replica2' ? 480 : 1);
    const reader = await ExportReader.start(cluster);
    cluster.network.delayMs = () => 1;
    await cluster.time.advance(2_000);
    cluster.kill('replica1');
    await assertFails(reader, 'slow', 'replica2');
  });
});

describe('an export beside one node of an earlier release', () => {
  it('succeeds, and sends that node no view request', async () => {
    const { cluster, viewRequests } = await startMixedCluster(['replica1']);
    const reader = await ExportReader.start(cluster);
    await putAll(cluster, 'new');
    await cluster.time.advance(2_000);
    assert.deepEqual(await reader.readAll(), oldValues);
    await cluster.time.advance(2_000);
    assert.deepEqual(viewRequests(), []);
  });
});
