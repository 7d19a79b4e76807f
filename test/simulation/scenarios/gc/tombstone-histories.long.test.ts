import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { repairModes } from '../../../../src/model/repair-mode.ts';
import { isSoak } from '../../../support/long-suite.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { CallRecorder, type WantedCall } from '../../../support/workloads/call-recorder.ts';
import { describeCall } from '../../checkers/call-lines.ts';
import { callsByKey, problemsOf } from '../../checkers/check-history.ts';
import type { Call } from '../../checkers/history.ts';
import { isThreshold } from '../../checkers/values.ts';
import { drawSeeds } from '../../simulator/check-seeds.ts';

const holders = ['replica0', 'replica1', 'replica2'] as const;
/** Every third seed loses disks. */
const seeds = isSoak ? drawSeeds(60) : [1, 2, 3].map((offset) => testSeed + offset);
const durationMs = isSoak ? 240_000 : 150_000;
const groups = 12;
const keysPerGroup = 12;
const groupMs = 4_000;
/** The other calls are conditional writes. */
const plainShare = 0.6;

describe('tombstone GC under faults', () => {
  it('never resurrects a deleted value or hides a live one', async () => {
    let purged = 0;
    let withThresholds = 0;
    for (const seed of seeds) {
      const history = await run(seed);
      assert.deepEqual(history.violations, [], `seed ${seed}`);
      assert.deepEqual(history.outdated, [], `seed ${seed}`);
      purged += history.purged;
      withThresholds += history.withThresholds;
    }
    assert.ok(purged > 50 * seeds.length, `only ${purged} tombstones went`);
    assert.ok(
      withThresholds > 50 * seeds.length,
      `only ${withThresholds} reads were answered by floors`,
    );
  });
});

/** Each group of keys stays idle for longer than tombstones are kept, then all clients reuse it. */
async function run(seed: number) {
  const outdated: string[] = [];
  const cluster = await SimulatedCluster.start({
    mode: repairModes[seed % repairModes.length] ?? 'BOTH',
    seed,
    isDurable: true,
    tombstoneAgeMs: 1_000,
    onOutdated: (node) => outdated.push(node),
  });
  const { random, time, network } = cluster;
  network.delayMs = () => random.below(10);
  const recorder = new CallRecorder(cluster);
  const endMs = time.nowMs + durationMs;
  let purged = 0;
  const sleep = (ms: number) =>
    new Promise<void>((resolve) => void time.at(time.nowMs + ms, resolve));
  const client = async (by: string) => {
    while (time.nowMs < endMs) {
      await sleep(random.below(120));
      if (!cluster.isUp(by)) continue;
      const group = Math.floor(time.nowMs / groupMs) % groups;
      const key = Uint8Array.of(7, group, random.below(keysPerGroup));
      const kind = random.pick(['get', 'get', 'put', 'delete'] as const);
      const timeoutMs = random.pick([200, 1_000, 8_000]);
      if (random.fraction() < plainShare) await recorder.call({ by, key, kind, timeoutMs });
      else await claim({ by, key, kind: 'put', timeoutMs });
    }
  };
  /** Follows a lock's lifecycle: creates a key, renews it by version, and deletes it. */
  const claim = async (common: WantedCall) => {
    const callIf = async (wanted: WantedCall) => {
      let call = await recorder.call(wanted);
      for (let tries = 0; tries < 3 && recorder.mayRepeat(call); tries++) {
        await sleep(random.below(300));
        const by = random.pick(cluster.names);
        if (cluster.isUp(by)) call = await recorder.call({ ...wanted, by, repeated: call });
      }
      return call;
    };
    const isExpiring = random.fraction() < 0.6;
    const ttlMs = isExpiring ? 1 + random.below(4_000) : undefined;
    let held = await callIf({ ...common, condition: 'absent', ttlMs });
    for (let steps = random.below(3); steps > 0 && held.outcome === 'ok'; steps--) {
      if (held.kind !== 'put' || !cluster.isUp(common.by)) return;
      await sleep(random.below(2_000));
      if (!cluster.isUp(common.by)) return;
      const isLast = steps === 1 && random.fraction() < 0.7;
      const next = { ...common, condition: held, ttlMs: isLast ? undefined : ttlMs } as const;
      held = await callIf(isLast ? { ...next, kind: 'delete' } : next);
    }
  };
  // A node killed during startup never reports ready.
  const boot = (node: string) => Promise.race([cluster.boot(node), sleep(20_000)]);
  const disturbances = async () => {
    while (time.nowMs < endMs) {
      // GC rounds need a fault-free period to complete.
      await sleep(random.below(6_000));
      const victim = random.pick(cluster.names);
      const kind = random.below(6);
      if (!cluster.isUp(victim)) continue;
      if (kind === 0) {
        purged += cluster.engine(victim).parts.tombstoneGc.removed;
        cluster.kill(victim);
        await sleep(random.below(1_000));
        await boot(victim);
      } else if (kind === 1) {
        cluster.host(victim).pause();
        await sleep(random.below(2_000));
        cluster.host(victim).resume();
      } else if (kind === 2) {
        cluster.host(victim).skewMs = random.pick([-40_000, -300, 0, 300, 400]);
        await sleep(random.below(2_000));
        cluster.host(victim).skewMs = 0;
      } else {
        if (kind === 3) network.isolate(victim);
        else network.cut(random.pick(cluster.names), victim);
        await sleep(random.below(2_000));
        network.heal();
      }
    }
  };
  const lostDisks = async () => {
    await sleep(durationMs / 3);
    const victim = random.pick(holders.filter((node) => cluster.isUp(node)));
    cluster.kill(victim);
    cluster.wipe(victim);
    await boot(victim);
  };
  const clients = cluster.names.flatMap((node) => [client(node), client(node)]);
  const nemesis = seed % 3 === 0 ? [disturbances(), lostDisks()] : [disturbances()];
  await time.settle(Promise.all([...clients, ...nemesis]), 2 * durationMs);
  for (const node of cluster.names) purged += cluster.engine(node).parts.tombstoneGc.removed;
  const { calls } = recorder;
  const withThresholds = calls.filter(({ version }) => isThreshold(version)).length;
  const violations = [...problemsOf(calls), ...[...callsByKey(calls).values()].flatMap(hiddenIn)];
  return { violations, outdated, purged, withThresholds };
}

/**
 * Reports each get that returned a GC threshold although the value was not deleted. An uncertain
 * delete that started over 9 s before the write is no explanation, because no request lasts that
 * long.
 */
function hiddenIn(calls: readonly Call[]): string[] {
  return calls
    .filter(({ version }) => isThreshold(version))
    .flatMap((get) => {
      const { startMs, endMs = startMs } = get;
      const told = calls.filter((call) => call.outcome === 'ok' && !isThreshold(call.version));
      const newest = told
        .filter((call) => (call.endMs ?? startMs) < startMs)
        .reduce<Call | undefined>(
          (best, call) => (call.version > (best?.version ?? '') ? call : best),
          undefined,
        );
      const { expireTimeMs = Number.POSITIVE_INFINITY } = newest ?? {};
      if (newest?.text === undefined || expireTimeMs <= endMs + 500) return [];
      const mayHide = ({ kind, outcome, text, version, ...call }: Call) => {
        if (call.startMs > endMs || text !== undefined) return false;
        if (outcome === 'ok') return version > newest.version && !isThreshold(version);
        return (
          kind === 'delete' && outcome === 'uncertain' && call.startMs + 9_000 >= newest.startMs
        );
      };
      return calls.some(mayHide) ? [] : [`${describeCall(get)} after ${describeCall(newest)}`];
    });
}
