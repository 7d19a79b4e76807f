/**
 * The `incidents` mode: a cluster under load suffers more than it tolerates, and an operator follows
 * the printed advice. No answer may be wrong. The run must end healthy, or in a salvage if a majority
 * of some key's copies is really lost.
 */
import assert from 'node:assert/strict';
import { SeededRandom } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import { AdvisedOperator } from './advised-operator.ts';
import { Clients } from './clients.ts';
import { idleProblems } from './idle-nodes.ts';
import { type Incident, incidents } from './incident-kinds.ts';
import { OperatedCluster } from './operated-cluster.ts';
import { type Profile, profileOf } from './profile.ts';
import { clusterOptionsOf, type RunOptions, type RunOutcome } from './run-seed.ts';
import { salvageFrom } from './salvages.ts';
import { Scarcity } from './scarcity.ts';
import { TraceHash } from './trace-hash.ts';
import { membershipProblems } from './zookeeper-faults.ts';

/** Written once at ALL, and spread over the ring. */
const coldKeys = [20, 60, 100, 140, 180, 220];

export async function runIncidentSeed(options: RunOptions): Promise<RunOutcome> {
  const { seed, profile: wanted } = options;
  const choices = new SeededRandom(seed * 2 + 91);
  // Consecutive seeds cover every kind.
  const kinds = Object.keys(incidents) as Incident[];
  const incident = wanted?.incident ?? kinds[seed % kinds.length] ?? assert.fail('no incident');
  const profile = { ...incidentProfileOf(seed, choices, incident), ...wanted };
  const random = new SeededRandom(seed);
  const scarcity = new Scarcity(options);
  const capacity = scarcity.limits;
  const cluster = new OperatedCluster({ ...clusterOptionsOf(seed, profile, random), capacity });
  const { network, time } = cluster;
  const trace = new TraceHash();
  network.delayMs = () => random.below(profile.delayMsMax + 1);
  network.onArrival = (from, to) => trace.add(`${time.nowMs}${from}${to}`);
  const operator = new AdvisedOperator(cluster, choices);
  const clients = new Clients(cluster, random, profile);
  const { recorder } = clients;
  const problems: string[] = [];
  let isOver = false;
  const runLoad = async () => {
    while (!isOver) await clients.run();
  };
  let load = Promise.resolve();
  try {
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await time.advance(2_000);
    await time.settle(Promise.all(coldKeys.map((key) => callCold(clients, cluster, 'put', key))));
    load = runLoad();
    // The incident's own checks need requests to succeed, so it meets only the backlog of this overload.
    await scarcity.during(cluster, () => time.advance(1_000 + choices.below(3_000)));
    const nodes = shuffled(cluster.names, choices);
    await incidents[incident]({ cluster, operator, random: choices, recorder, nodes });
    const expected = operator.hasIntactMajority ? 'healthy' : 'salvage';
    assert.equal(await operator.recover(), expected);
    if (expected === 'salvage') await checkSalvage(cluster, operator);
    else await checkHealthy(cluster, clients);
  } catch (error: unknown) {
    problems.push(String(error));
  }
  isOver = true;
  await time.settle(load);
  if (problems.length === 0) problems.push(...(await idleProblems(cluster)));
  const { calls } = recorder;
  problems.unshift(...problemsOf(calls), ...operator.falseRefusals, ...cluster.audit.problems());
  if (problems.length > 0) problems.push(`${incident}:\n    ${operator.log.join('\n    ')}`);
  return { problems, calls, operations: calls.length, hash: trace.hash, faults: [] };
}

function incidentProfileOf(seed: number, random: SeededRandom, incident: Incident): Profile {
  const hasFastClocks = incident === 'two fast clocks';
  // Two clocks are a minority only among five nodes.
  const nodes = hasFastClocks ? 5 : random.pick([3, 3, 3, 4, 5, 5]);
  // The checkers judge expiry by the correct time, but a fast pair may expire values early.
  const ttls = hasFastClocks ? { expiring: 0, counterTtlMs: undefined } : {};
  return {
    ...profileOf(seed, { bulkKeys: 0, ...ttls }),
    nodes,
    replicationFactor: random.pick([3, nodes, nodes]),
    hasZookeeper: random.fraction() < 0.4 || ['second cluster', 'restore drill'].includes(incident),
    isMixed: false,
    clients: 2,
    restMsMax: 1_500,
    slowFlushes: 0,
  };
}

function shuffled(names: readonly string[], random: SeededRandom): readonly string[] {
  const left = [...names];
  return names.flatMap(() => left.splice(random.below(left.length), 1));
}

async function callCold(
  { recorder }: Clients,
  cluster: OperatedCluster,
  kind: 'get' | 'put',
  key: number,
): Promise<void> {
  const by = cluster.random.pick(cluster.names);
  const wanted = { by, kind, key: Buffer.from(String(key)), timeoutMs: 5_000 };
  const { outcome } = await recorder.call({ ...wanted, level: 'ALL' });
  assert.equal(outcome, 'ok', `a ${kind} at ALL fails in a healthy cluster`);
}

async function checkHealthy(cluster: OperatedCluster, clients: Clients): Promise<void> {
  const { time } = cluster;
  await time.until(() => cluster.ring.change === undefined, 120_000, 200);
  assert.deepEqual(await membershipProblems(cluster), []);
  await time.settle(Promise.all(coldKeys.map((key) => callCold(clients, cluster, 'get', key))));
  await time.settle(clients.readAll('QUORUM'), 600_000);
}

async function checkSalvage(cluster: OperatedCluster, operator: AdvisedOperator): Promise<void> {
  const { entries } = await salvageFrom(cluster, cluster.joined, []);
  for (const key of coldKeys) {
    const hasCopy = cluster.ring.preferenceList(key).some((node) => !operator.lostDisks.has(node));
    const isSalvaged = entries.some((entry) => String(entry.key) === String(key));
    assert.equal(isSalvaged, hasCopy, `whether the salvage has key ${key}`);
  }
}
