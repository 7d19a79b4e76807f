import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { checkpointMs } from '../../../support/disk/simulated-disk.ts';
import type { FileKind } from '../../../support/disk/simulated-file-system.ts';
import { isLong } from '../../../support/long-suite.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { CallRecorder } from '../../../support/workloads/call-recorder.ts';
import type { Call } from '../../checkers/history.ts';

const victim = 'replica0';
const operations = 100;
/** The distance between the failure points that are tried. The long suite tries all. */
const stride = isLong ? 1 : 7;
const keys = [1, 2, 3, 70, 130, 131, 200, 201, 202];
/** A key that the victim replicates and the script does not use. */
const otherKey = 4;

/** A fixed sequence of puts and deletes that rotates through the running nodes. */
class Script {
  readonly cluster: SimulatedCluster;
  readonly #recorder: CallRecorder;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.#recorder = new CallRecorder(cluster);
  }

  static async begin(): Promise<Script> {
    return new Script(await SimulatedCluster.start({ mode: 'HINTED-HANDOFF', isDurable: true }));
  }

  get acknowledged(): number {
    return this.#recorder.calls.filter(({ kind, outcome }) => kind !== 'get' && outcome === 'ok')
      .length;
  }

  /** @param onStep called after each operation. */
  async run(onStep: () => void = () => undefined): Promise<void> {
    for (let index = 0; index < operations; index++) {
      const node = this.cluster.names[index % 4] ?? '';
      const key = keys[index % keys.length] ?? 0;
      const kind = index % 5 === 4 ? 'delete' : 'put';
      if (this.cluster.isUp(node)) await this.#call(node, key, kind);
      onStep();
    }
  }

  /** Waits for the repair backlog to drain, then checks the replicas against the history. */
  async check(): Promise<void> {
    await this.cluster.time.until(() => this.cluster.owesNothing(), 60_000);
    for (const key of keys) {
      const { outcome } = await this.#call('replica3', key, 'get');
      assert.equal(outcome, 'ok', `key ${key} cannot be read`);
    }
    assert.deepEqual(this.#recorder.problems(), []);
  }

  #call(by: string, key: number, kind: Call['kind']): Promise<Call> {
    const wanted = { by, key: Uint8Array.of(key), kind, timeoutMs: 1_000 };
    return this.cluster.time.settle(this.#recorder.call(wanted));
  }
}

/** Counts the victim's flushes in a fault-free run of the script. */
async function flushesOf(file: FileKind): Promise<number> {
  const script = await Script.begin();
  const { counts } = script.cluster.disk(victim).fileSystem;
  const before = counts[file];
  await script.run();
  assert.equal(script.acknowledged, operations);
  return counts[file] - before;
}

describe('a disk that fails', () => {
  for (const file of ['tables', 'state'] as const) {
    it(`at any flush of its ${file} stops the node and loses no acknowledged write`, async (t) => {
      const flushes = await flushesOf(file);
      assert.ok(flushes > (file === 'tables' ? 50 : 3), `only ${flushes} flushes`);
      for (let nth = 1; nth <= flushes; nth += stride) {
        const script = await Script.begin();
        const { cluster } = script;
        cluster.disk(victim).fileSystem.fail(file, nth);
        let stepsDown = 0;
        await script.run(() => {
          if (cluster.isUp(victim)) return;
          stepsDown++;
          if (stepsDown === 20) void cluster.boot(victim);
        });
        assert.ok(stepsDown > 0, `flush ${nth} did not fail`);
        if (stepsDown < 20) void cluster.boot(victim);
        await script.check();
      }
      t.diagnostic(`${flushes} flushes of ${file}, tried in steps of ${stride}`);
    });
  }
});

describe('a temporarily full disk', () => {
  it('fails no write whenever it fills, and its node serves reads and later catches up', async () => {
    for (let nth = 1; nth <= operations; nth += stride) {
      const script = await Script.begin();
      const { cluster } = script;
      const { fileSystem } = cluster.disk(victim);
      let steps = 0;
      await script.run(() => {
        if (++steps === nth) fileSystem.spaceLevel = 'exhausted';
      });
      assert.equal(script.acknowledged, operations, `full from operation ${nth} on`);
      await cluster.time.advance(checkpointMs);
      // The node learns that the reserve is used up when a commit fails.
      await cluster.delete(victim, otherKey);
      await cluster.time.advance(1_500);
      for (const key of keys) await cluster.read(victim, key);
      assert.equal(await takesWrites(cluster), false);
      fileSystem.spaceLevel = 'ample';
      await cluster.time.advance(3_000);
      await script.check();
      assert.equal(await takesWrites(cluster), true);
    }
  });

  it('causes DISK_FULL if too few replicas have space, while reads continue', async () => {
    const { cluster } = await Script.begin();
    await cluster.put('replica3', 1, 'before');
    for (const node of ['replica0', 'replica1'])
      cluster.disk(node).fileSystem.spaceLevel = 'exhausted';
    await cluster.time.advance(checkpointMs + 1_000);
    for (const node of cluster.names) {
      const second = await cluster.put(node, 1, 'refused').catch(QuorateError.from);
      assert.ok(second instanceof QuorateError);
      assert.deepEqual([second.code, second.mayHaveApplied], ['DISK_FULL', false], node);
      const read = await cluster.get(node, 2);
      assert.equal(read, undefined);
    }
    for (const node of ['replica0', 'replica1']) cluster.disk(node).fileSystem.spaceLevel = 'ample';
    await cluster.time.advance(4_000);
    await cluster.put('replica3', 1, 'after');
    for (const node of cluster.names) assert.equal(await cluster.get(node, 1), 'after');
  });
});

/** Whether another node considers the victim writable. */
async function takesWrites(cluster: SimulatedCluster): Promise<boolean> {
  const { explanation } = await cluster.put('replica3', otherKey, 'x');
  return explanation?.replicas.find(({ node }) => node === victim)?.state !== 'down';
}

describe('a coordinator whose own disk is full', () => {
  it('recovers the missed write once space is available, without client traffic', async () => {
    const { cluster } = await Script.begin();
    const { fileSystem } = cluster.disk(victim);
    const { time, network } = cluster;
    await cluster.put('replica1', 1, 'before', 'ALL');
    // On a nearly full disk, commits bypass the journal and so fail as soon as the space is gone.
    fileSystem.spaceLevel = 'nearly-full';
    await time.advance(checkpointMs);
    // Space is available again by the write's deadline, so the coordinator can store a hint.
    network.isolate('replica2');
    fileSystem.spaceLevel = 'exhausted';
    await cluster.put(victim, 1, 'while it was full', 'ONE');
    await time.advance(500);
    fileSystem.spaceLevel = 'ample';
    await time.advance(2_000);
    assert.equal(cluster.held(victim, 1), 'before');
    assert.equal(cluster.hints(victim, victim), 1);
    network.heal();
    await time.until(() => cluster.held(victim, 1) === 'while it was full', 15_000);
    await time.until(() => cluster.owesNothing());
  });
});
