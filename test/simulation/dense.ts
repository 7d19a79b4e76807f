/**
 * The dense mode: a few clients mix every kind of write on one key, with hardly a pause, while peer
 * messages trigger stalls and restarts. The safety mode spreads its calls and faults too thinly to
 * reach the races between puts, competing proposers and retries.
 */
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import { mismatchesIn } from '../checkers/mixed-key.ts';
import { backwardsIn } from '../checkers/version-order.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';
import { SeededRandom } from '../support/simulated-time.ts';
import { callsPerSeed, DenseClients, key, mixOf } from './dense-clients.ts';
import { Faults } from './faults.ts';
import { type Profile, profileOf } from './profile.ts';
import { quieten, type RunOptions, type RunOutcome } from './run-seed.ts';
import { TraceHash } from './trace-hash.ts';
import { planTriggers, TriggeredFaults } from './triggered-faults.ts';

/** Faults may affect a majority, but they are short, so most calls must succeed. */
const successShareMin = 0.5;

export async function runDenseSeed({
  seed,
  keptFaults,
  ...options
}: RunOptions): Promise<RunOutcome> {
  const choices = new SeededRandom(seed * 2 + 41);
  const hasBareQuorum = seed % 4 === 3;
  const drawn = denseProfileOf(seed, choices);
  const profile = { ...(hasBareQuorum ? forBareQuorum(drawn) : drawn), ...options.profile };
  const triggers = planTriggers(choices, profile, callsPerSeed);
  const random = new SeededRandom(choices.below(1e9));
  const cluster = new SimulatedCluster({
    seed,
    nodes: profile.nodes,
    replicationFactor: profile.replicationFactor,
    mode: profile.mode,
    isDurable: true,
    isAudited: true,
    flushMs: () => profile.flushMsMax * (0.3 + 0.7 * random.fraction()),
  });
  const { network, time } = cluster;
  await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  if (hasBareQuorum) cluster.kill(random.pick(cluster.replicasOf(key)));
  const faults = new Faults(cluster, [key]);
  const triggered = new TriggeredFaults(cluster, faults, triggers, keptFaults);
  const trace = new TraceHash();
  network.delayMs = (from, to) =>
    triggered.stallMs(from, to) + profile.delayMsMax * (0.3 + 0.7 * random.fraction());
  network.onArrival = (from, to) => trace.add(`${time.nowMs}${from}${to}`);
  const clients = new DenseClients(cluster, random, profile, mixOf(choices));
  await time.settle(
    clients.run(() => triggered.noteCall()),
    600_000,
  );
  await time.advance(triggered.stop());
  faults.end();
  await time.until(() => cluster.names.every((node) => cluster.isUp(node)), 30_000, 100);
  const problems = await time.settle(clients.probe());
  problems.push(...(await quieten(cluster, faults, [key], profile)));
  await time.settle(clients.readAll());
  if (problems.length === 0) problems.push(...clients.recorder.losses());
  const { calls } = clients.recorder;
  problems.unshift(...cluster.audit.problems(), ...historyProblems(cluster, calls));
  for (const call of calls) trace.add(`${call.endMs}${call.outcome}${call.version}`);
  return { problems, operations: calls.length, hash: trace.hash, faults: triggered.fired, calls };
}

function denseProfileOf(seed: number, random: SeededRandom): Profile {
  const nodes = random.pick([3, 3, 3, 3, 3, 3, 4, 5]);
  return {
    ...profileOf(seed),
    nodes,
    replicationFactor: nodes === 5 ? 5 : 3,
    mode: random.pick(['BOTH', 'BOTH', 'NONE'] as const),
    clients: 3 + random.below(6),
    restMsMax: random.pick([2, 10, 40]),
    timeoutsMs: random.pick([[2_000], [5_000], [150, 500, 2_000]]),
    delayMsMax: random.pick([1, 3, 10]),
    flushMsMax: random.pick([2, 8, 25]),
    faults: 8 + random.below(17),
    faultKinds: random.pick([
      ['slow'],
      ['slow', 'slow', 'slow', 'kill', 'kill-all'],
      ['slow', 'slow', 'kill', 'kill-all', 'reset', 'pause'],
    ] as const),
    faultMsMax: 2_000,
    lingerMs: 0,
    hasZookeeper: false,
  };
}

/**
 * In a quarter of the seeds, one replica is down. A single refusal then defeats a ballot, and the next
 * proposer inherits its proposal. Some calls time out within a few rounds, before they learn of that.
 */
function forBareQuorum(profile: Profile): Profile {
  return {
    ...profile,
    nodes: 3,
    replicationFactor: 3,
    timeoutsMs: [60, 150, 500],
    // Every fault now affects the whole quorum.
    faultKinds: ['slow'],
    faultMsMax: 500,
  };
}

function historyProblems(cluster: SimulatedCluster, calls: readonly Call[]): string[] {
  // The register checkers need values that identify their writes, which sums do not.
  const hasIncrements = calls.some(({ kind }) => kind === 'add');
  const problems = [
    ...(hasIncrements ? backwardsIn(calls) : problemsOf(calls)),
    ...mismatchesIn(calls, cluster.audit.stored.of(key)),
  ];
  const succeeded = calls.filter(({ outcome }) => outcome === 'ok').length;
  if (succeeded >= successShareMin * calls.length) return problems;
  return [...problems, `only ${succeeded} of ${calls.length} calls succeeded`];
}
