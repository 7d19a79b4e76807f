import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** One watch stream, and the state that a client keeps across streams. */
class Stream {
  readonly keys: Set<number | undefined>;
  position: Uint8Array | undefined;
  errorCode: string | undefined;
  isEnded = false;

  constructor(cluster: SimulatedCluster, node: string, previous?: Stream) {
    this.keys = new Set(previous?.keys);
    this.position = previous?.position;
    this.#run(cluster, node).catch((thrown: unknown) => {
      this.errorCode = QuorateError.from(thrown).code;
    });
  }

  async #run(cluster: SimulatedCluster, node: string): Promise<void> {
    const query = { range: everything, includesCurrent: true, position: this.position };
    for await (const events of cluster.engine(node).parts.watches.watch(query)) {
      if (events.isRestart) this.keys.clear();
      for (const { key, record } of events.changes) {
        if (record?.value === undefined) this.keys.delete(key[0]);
        else this.keys.add(key[0]);
      }
      this.position = events.position;
    }
    this.isEnded = true;
  }
}

/** A cluster with a watch at replica3, which is not a replica of the keys in these tests. */
async function start() {
  const cluster = await SimulatedCluster.start();
  const { coordinator, replicas } = cluster.engine('replica3').parts;
  const watch = async (node: string, previous?: Stream) => {
    const stream = new Stream(cluster, node, previous);
    await cluster.time.advance(200);
    return stream;
  };
  /** Faults at replica3. */
  const faults = { onRead: (): unknown => undefined, rejectsPolls: false, losesPolls: false };
  const get = coordinator.get.bind(coordinator);
  coordinator.get = async (request) => {
    await faults.onRead();
    return get(request);
  };
  const clientOf = replicas.clientOf.bind(replicas);
  replicas.clientOf = (node) => ({
    hasCapacity: () => true,
    send: (request, deadlineMs, onReply, urgency) => {
      const host = cluster.host('replica3');
      // The reads of a catch-up have a shorter timeout.
      const isPoll = request.operation === 'watch' && deadlineMs > host.monotonicMs() + 10_000;
      const failure = { outcome: 'unknown', reason: 'timed-out' } as const;
      if (isPoll && faults.losesPolls) return void host.schedule(2_500, () => onReply(failure));
      const isRejected = () => isPoll && faults.rejectsPolls;
      clientOf(node).send(
        request,
        deadlineMs,
        (reply) => onReply(isRejected() ? failure : reply),
        urgency,
      );
    },
  });
  return { cluster, faults, watch, stream: await watch('replica3') };
}

const never = () => new Promise(() => undefined);

describe('a watch position', () => {
  it('stays before an expiry that is still being read', async () => {
    const { cluster, faults, watch, stream } = await start();
    await cluster.putFor(500, 'replica0', 7, 'x');
    await cluster.time.until(() => stream.keys.has(7));
    faults.onRead = never;
    await cluster.time.advance(20_000);
    assert.deepEqual([...(await watch('replica0', stream)).keys], []);
  });

  it('stays before a change that is being read again for a new watcher', async () => {
    const { cluster, faults, watch, stream } = await start();
    await cluster.putFor(500, 'replica0', 7, 'x');
    await cluster.time.until(() => stream.keys.has(7));
    let finishRead: (() => void) | undefined;
    faults.onRead = () =>
      new Promise<void>((resolve) => {
        finishRead = resolve;
      });
    await cluster.time.until(() => finishRead !== undefined);
    const newcomer = await watch('replica3', stream);
    finishRead?.();
    await cluster.time.advance(20_000);
    assert.deepEqual([stream.keys.size, newcomer.keys.size], [0, 1]);
    assert.deepEqual([...(await watch('replica0', newcomer)).keys], []);
  });
});

describe('a watch', () => {
  it('fails if one key stays unreadable while others change', async () => {
    const { cluster, faults, stream } = await start();
    faults.onRead = () => Promise.reject(new QuorateError('REPLICA_FAILURE'));
    // Only a value with a TTL is read through the coordinator.
    await cluster.putFor(60_000, 'replica0', 7, 'x');
    for (let write = 0; write < 220; write++) {
      await cluster.put('replica0', 8, 'x');
      await cluster.time.advance(20);
    }
    assert.deepEqual([[...stream.keys], stream.errorCode], [[8], 'NOT_ENOUGH_REPLICAS']);
  });

  it('fails if connected replicas keep rejecting its polls', async () => {
    const { cluster, faults, stream } = await start();
    faults.rejectsPolls = true;
    await cluster.put('replica0', 7, 'x');
    await cluster.time.advance(4_500);
    assert.equal(stream.errorCode, 'NOT_ENOUGH_REPLICAS');
  });

  it('fails if its links keep reconnecting without carrying a response', async () => {
    const { cluster, faults, stream } = await start();
    faults.losesPolls = true;
    await cluster.put('replica0', 7, 'x');
    await cluster.time.advance(7_000);
    assert.equal(stream.errorCode, 'NOT_ENOUGH_REPLICAS');
  });

  it('reports the deletion of a key that it received before resuming at a lagging node', async () => {
    const { cluster, faults, watch } = await start();
    faults.rejectsPolls = true;
    await cluster.put('replica0', 7, 'x');
    const resumed = await watch('replica3', await watch('replica0'));
    await cluster.delete('replica0', 7);
    await cluster.time.advance(100);
    overflowChangeLogs(cluster);
    faults.rejectsPolls = false;
    await cluster.time.advance(1_000);
    assert.deepEqual([[...resumed.keys], resumed.errorCode], [[], undefined]);
  });

  it('restarts after the replicas have lost a write that it delivered', async () => {
    const { cluster, watch, stream } = await start();
    const key = Uint8Array.of(7);
    const { version } = await cluster.put('replica0', 7, 'x');
    await cluster.time.advance(100);
    for (const node of cluster.replicasOf(key)) {
      await cluster.time.settle(cluster.engine(node).parts.storage.remove([{ key, version }]));
    }
    overflowChangeLogs(cluster);
    await cluster.time.until(() => stream.isEnded, 2_000);
    assert.deepEqual([...(await watch('replica3', stream)).keys], []);
  });
});

function overflowChangeLogs(cluster: SimulatedCluster): void {
  for (const node of cluster.names) {
    const { changes } = cluster.engine(node).parts;
    changes.forget();
    changes.answerAll();
  }
}
