import assert from 'node:assert/strict';
import { connectClient } from '../../support/simulated-client.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { realtimeStartMs, SeededRandom } from '../../support/simulated-time.ts';
import { Lockers } from './lockers.ts';
import type { Prober } from './prober.ts';

interface ClockStepsContext {
  readonly cluster: SimulatedCluster;
  readonly prober: Prober;
  readonly seed: number;
  /** Starts a node that was killed. */
  readonly boot: (node: string) => void;
}

const hourMs = 3_600_000;
const stepsMs = [800, 5_000, 40_000, hourMs, 48 * hourMs];
/** Outlasts the phase, so the lease must stay held although its holder never renews it. */
const idleLeaseMs = hourMs / 2;
/** Long enough for a GC scan to start. */
const gcScanMs = 2 * 60_000;

/**
 * Steps all wall clocks in both directions while clients contend for a lock, and restarts nodes across
 * the steps. No lock may have two holders, and locks must be available afterwards. Advances time.
 */
export async function probeClockSteps(
  { cluster, prober, seed, boot }: ClockStepsContext,
  nodes: readonly string[],
): Promise<void> {
  const { time } = cluster;
  const random = new SeededRandom(seed * 2 + 16);
  const client = await time.settle(connectClient(cluster));
  const takeIdle = (holder: string) =>
    client.put('lock:idle', holder.repeat(20), { ifAbsent: true, ttlMs: idleLeaseMs });
  const expect = (label: string, work: () => Promise<unknown>) =>
    time.settle(prober.expect(`clock steps: ${label}`, work, true), 120_000);

  const lockers = new Lockers(cluster, seed, { clients: 2, ttlMs: 10_000, hasIntruder: true });
  const steps = 1 + random.below(3);
  const idleStep = random.below(steps);
  let leadMsMax = 0;
  let idleExpireTimeMs = 0;
  for (let step = 0; step < steps; step++) {
    if (step === idleStep) {
      // Retries delay the expiry by a minute at most, and no sum of steps brings it that near the check.
      idleExpireTimeMs = realtimeStartMs + time.nowMs + time.wallOffsetMs + idleLeaseMs;
      await expect('take a lease', () => takeIdle('first'));
    }
    await time.advance(random.below(3_000));
    const share = random.pick([0, 0.5, 1]);
    const restarted = nodes.filter(() => random.fraction() < share);
    const isGraceful = (seed + step) % 2 === 0;
    const running = isGraceful ? restarted.filter((node) => cluster.isUp(node)) : [];
    // A supervisor kills the nodes that do not stop in time.
    const stopped = Promise.all(running.map((node) => cluster.stopNode(node)));
    await time.settle(Promise.race([stopped, time.sleep(5_000)]));
    for (const node of restarted) if (!cluster.host(node).isDead) cluster.kill(node);
    time.wallOffsetMs += random.pick(stepsMs) * random.pick([1, 1, -1]);
    leadMsMax = Math.max(leadMsMax, time.wallOffsetMs);
    for (const node of restarted) boot(node);
    await time.advance(4_000);
    if (step < idleStep) continue;
    await expect('a lease stays held across a step', async () =>
      assert.equal((await takeIdle('second')).applied, false),
    );
  }
  prober.problems.push(...(await lockers.problems()));
  time.skip(gcScanMs, 4_000);
  await time.advance(6_000);
  // History checks need true clocks again.
  time.wallOffsetMs = 0;
  await time.advance(4_000);
  await expect('a lease stays held', async () => {
    const { applied, current } = await takeIdle('second');
    // A lease that was taken while the clocks were behind has now expired, and reads as absent.
    const isExpired = idleExpireTimeMs <= realtimeStartMs + time.nowMs;
    assert.deepEqual(
      [applied, current?.value],
      [false, isExpired ? undefined : 'first'.repeat(20)],
    );
  });
  await expect('release a lease', () => client.delete('lock:idle'));
  // These probe keys last a day. The manual tells operators to delete keys that expired too early.
  const expiredEarly = leadMsMax < 23 * hourMs ? [] : ['claim:old/claim', 'once:old/runOnce'];
  for (const key of expiredEarly) await expect(`delete ${key}`, () => client.delete(key));
  await time.settle(client.close());
}
