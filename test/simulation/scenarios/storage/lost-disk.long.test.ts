import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { RepairMode } from '../../../../src/model/repair-mode.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { CallRecorder } from '../../../support/workloads/call-recorder.ts';
import { problemsOf } from '../../checkers/check-history.ts';

/** Key 7 is replicated on nodes 0, 1 and 2 of the four. */
const holders = ['replica0', 'replica1', 'replica2'] as const;

function start(mode: RepairMode = 'NONE'): Promise<SimulatedCluster> {
  return SimulatedCluster.start({ mode, isDurable: true });
}

function isRebuilding(cluster: SimulatedCluster, node: string): boolean {
  const { rebuild } = cluster.engine(node).parts;
  return rebuild !== undefined && !rebuild.status().isOver;
}

describe('a node that lost its disk', () => {
  it('accepts writes immediately, serves no reads for 31 s, and then has all its data', async () => {
    const cluster = await start();
    for (const key of [7, 8, 9]) await cluster.put('replica3', key, `old ${key}`);
    await cluster.delete('replica3', 9);
    const bootMs = cluster.time.nowMs;
    await cluster.loseDisk('replica0');
    await cluster.time.advance(1_000);
    await cluster.put('replica0', 8, 'new 8');
    await cluster.time.advance(100);
    assert.equal(cluster.held('replica0', 8), 'new 8');
    assert.equal(await cluster.get('replica0', 7), 'old 7');
    await assert.rejects(cluster.get('replica0', 7, 'ALL'), { code: 'NOT_ENOUGH_REPLICAS' });
    await cluster.time.until(() => !isRebuilding(cluster, 'replica0'));
    assert.ok(cluster.time.nowMs >= bootMs + 31_000);
    assert.ok(cluster.time.nowMs <= bootMs + 35_000);
    assert.equal(cluster.held('replica0', 7), 'old 7');
    assert.equal(cluster.held('replica0', 8), 'new 8');
    assert.notEqual(
      cluster.engine('replica0').parts.storage.versionOf(Uint8Array.of(9)),
      undefined,
    );
    await cluster.time.advance(1_000);
    const { explanation } = await cluster.read('replica3', 7, 'ALL');
    assert.equal(explanation?.received, 3);
  });

  it('recovers writes that only one other replica has', async () => {
    const cluster = await start();
    for (const [key, node] of [
      [7, 'replica1'],
      [8, 'replica2'],
    ] as const) {
      cluster.network.isolate(node);
      await cluster.time.advance(3_000);
      await cluster.put('replica3', key, `missed by ${node}`);
      cluster.network.heal();
      await cluster.time.advance(3_000);
    }
    await cluster.loseDisk('replica0');
    await cluster.time.until(() => !isRebuilding(cluster, 'replica0'));
    assert.equal(cluster.held('replica0', 7), 'missed by replica1');
    assert.equal(cluster.held('replica0', 8), 'missed by replica2');
  });

  it('does not count toward a read quorum while rebuilding', async () => {
    const cluster = await start();
    await cluster.put('replica3', 7, 'x');
    await cluster.loseDisk('replica0');
    cluster.network.isolate('replica1');
    await cluster.time.advance(60_000);
    for (const node of ['replica0', 'replica2', 'replica3']) {
      await assert.rejects(cluster.get(node, 7), { code: 'NOT_ENOUGH_REPLICAS' });
    }
    assert.equal(isRebuilding(cluster, 'replica0'), true);
    cluster.network.heal();
    await cluster.time.until(() => !isRebuilding(cluster, 'replica0'));
    assert.equal(cluster.held('replica0', 7), 'x');
  });

  it('resumes and completes the rebuild after a crash', async () => {
    const cluster = await start();
    const keys = Array.from({ length: 9_000 }, (_, index) => Uint8Array.of(7, index >> 8, index));
    const clock = BigInt(cluster.host('replica1').realtimeMs()) << 16n;
    const record = { version: { clock, node: 'replica3' }, value: textValue('x') };
    const { storage } = cluster.engine('replica1').parts;
    await cluster.time.settle(storage.applyBatch(keys.map((key) => ({ key, record }))));
    await cluster.loseDisk('replica0');
    const { rebuild } = cluster.engine('replica0').parts;
    await cluster.time.until(() => (rebuild?.status().keysCopied ?? 0) > 6_000);
    cluster.kill('replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    const again = cluster.engine('replica0').parts.rebuild?.status().keysCopied ?? 0;
    assert.ok(again > 0 && again < keys.length, `goes on after ${again} keys`);
    await cluster.time.until(() => !isRebuilding(cluster, 'replica0'));
    const missing = keys.filter((key) => !cluster.engine('replica0').parts.storage.get(key));
    assert.equal(missing.length, 0);
    cluster.kill('replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    assert.equal(cluster.engine('replica0').parts.rebuild, undefined);
  });

  it('delays the rebuild while in-flight requests may count its lost acknowledgements', async () => {
    const cluster = await start();
    const { network, time } = cluster;
    await cluster.put('replica3', 7, 'old', 'ALL');
    // The put reaches replica0 quickly, replica1 after 4 s, and never replica2.
    network.delayMs = (from) => (from === 'replica3' ? 10 : 1);
    const put = cluster.startWrite('replica3', 7, textValue('new'), 'QUORUM', 30_000);
    await time.advance(5);
    network.cut('replica3', 'replica1');
    network.cut('replica3', 'replica2');
    await time.advance(50);
    assert.equal(cluster.held('replica0', 7), 'new');
    await cluster.loseDisk('replica0');
    await time.advance(1_500);
    cluster.kill('replica2');
    await time.settle(cluster.boot('replica2'));
    network.heal();
    assert.notEqual((await time.settle(put)).version, undefined);
    assert.deepEqual(
      holders.map((node) => cluster.held(node, 7)),
      [undefined, 'new', 'old'],
    );
    cluster.kill('replica1');
    await time.advance(5_000);
    const early = await cluster.get('replica3', 7).catch(() => 'no answer');
    assert.equal(early, 'no answer');
    await time.settle(cluster.boot('replica1'));
    await time.until(() => !isRebuilding(cluster, 'replica0'));
    cluster.kill('replica1');
    await time.advance(3_000);
    assert.equal(await cluster.get('replica3', 7), 'new');
  });

  it('compensates for its lost hints by marking the tokens of its peers dirty', async () => {
    const cluster = await start('HINTED-HANDOFF');
    await cluster.put('replica0', 7, 'old', 'ALL');
    cluster.network.isolate('replica1');
    await cluster.time.advance(3_000);
    await cluster.put('replica0', 7, 'new');
    await cluster.time.advance(3_000);
    assert.equal(cluster.hints('replica0', 'replica1'), 1);
    await cluster.loseDisk('replica0');
    await cluster.time.advance(1_000);
    const dirty = (target: string) => cluster.engine('replica0').parts.backlog.dirty.of(target);
    assert.deepEqual(
      [7, 128, 64].map((token) => dirty('replica1').has(token)),
      [true, false, true],
    );
    cluster.network.heal();
    assert.equal(cluster.held('replica1', 7), 'old');
    await cluster.time.until(() => !isRebuilding(cluster, 'replica0'));
    const targets = ['replica1', 'replica2', 'replica3'];
    await cluster.time.until(() => targets.every((target) => dirty(target).isEmpty));
    assert.equal(cluster.held('replica1', 7), 'new');
  });

  for (const mode of ['NONE', 'BOTH'] as const) {
    it(`never counts toward a quorum too early (${mode})`, async () => {
      assert.deepEqual(await historyWithLostDisks(mode), []);
    });
  }
});

/**
 * Runs clients while the replicas lose their disks one at a time. Most keys are rarely accessed, so
 * only the rebuild can restore them.
 *
 * @returns the consistency violations in the history.
 */
async function historyWithLostDisks(mode: RepairMode): Promise<readonly string[]> {
  const cluster = await start(mode);
  const { random, time, network } = cluster;
  network.delayMs = () => random.below(10);
  const recorder = new CallRecorder(cluster);
  const endMs = time.nowMs + 200_000;
  const sleep = (ms: number) =>
    new Promise<void>((resolve) => void time.at(time.nowMs + ms, resolve));
  const client = async (by: string) => {
    while (time.nowMs < endMs) {
      await sleep(random.below(100));
      if (!cluster.isUp(by)) continue;
      const index = random.below(keyCount);
      const key = Uint8Array.of(7, index >> 8, index);
      const kind = random.below(3) === 0 ? 'put' : 'get';
      await recorder.call({ by, key, kind, timeoutMs: random.pick([200, 1_000, 8_000]) });
    }
  };
  const nemesis = async () => {
    while (time.nowMs < endMs) {
      await sleep(random.below(300));
      const victim = random.pick(cluster.names);
      if (random.below(4) === 0) {
        cluster.host(victim).pause();
        await sleep(random.below(1_000));
        cluster.host(victim).resume();
        continue;
      }
      if (random.below(2) === 0) network.isolate(victim);
      else network.cut(random.pick(cluster.names), victim);
      await sleep(random.below(4_000));
      network.heal();
    }
  };
  const reboot = async (victim: string, isWiped: boolean) => {
    cluster.kill(victim);
    if (isWiped) cluster.wipe(victim);
    await sleep(random.below(100));
    await cluster.boot(victim);
  };
  let lostDisks = 0;
  const losses = async () => {
    while (time.nowMs < endMs) {
      // Give reads time to expose any key that the previous rebuild missed.
      await sleep(15_000 + random.below(5_000));
      const victim = random.pick(holders);
      await reboot(victim, true);
      lostDisks++;
      while (isRebuilding(cluster, victim) && time.nowMs < endMs) {
        await sleep(random.below(20_000));
        if (isRebuilding(cluster, victim)) await reboot(random.pick(cluster.names), false);
      }
    }
  };
  const clients = cluster.names.flatMap((node) => [client(node), client(node)]);
  await time.settle(Promise.all([...clients, nemesis(), losses()]), 400_000);
  assert.ok(lostDisks >= 2, `only ${lostDisks} disks were lost`);
  const answered = recorder.calls.filter(({ outcome }) => outcome === 'ok').length;
  assert.ok(answered > 3_000, `only ${answered} calls were answered`);
  return problemsOf(recorder.calls);
}

const keyCount = 5_000;
