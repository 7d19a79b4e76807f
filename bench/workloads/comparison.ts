/** Starts Quorate and etcd clusters, loads the same keys into each, and measures them alternately. */

import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { Etcd3 } from 'etcd3';
import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { sleep } from '../../src/runtime/clock.ts';
import { loopback, ProxiedLink } from '../../src/testing/proxied-link.ts';
import type { RunScope } from '../support/run-scope.ts';
import { type Certificates, issueCertificates } from '../support/servers/certificates.ts';
import { startCluster, thisBuild } from '../support/servers/cluster.ts';
import { startEtcd } from '../support/servers/etcd-cluster.ts';
import { usageOf } from '../support/servers/node-usage.ts';
import { connectClient } from '../support/stores/typed-client.ts';
import { etcdCompareAndSet, quorateCompareAndSet } from './compare-and-set.ts';
import { type Contender, type Driver, fill, scatteredKeys } from './driver.ts';
import { goDrivers } from './go-driver.ts';
import { measureTurns } from './measure-turns.ts';
import { nodeDriver } from './node-driver.ts';
import { etcdOperations, quorateOperations } from './node-operations.ts';
import { titleOf, type WorkloadResult, type WorkloadSettings, workloadResults } from './report.ts';
import type { Scenario } from './scenarios.ts';
import { type Workload, workloads } from './workload.ts';

/**
 * Warm-up times are multiples of `--seconds`. V8 keeps optimizing the code that all calls
 * share for about 100,000 calls, which loading the keys and this first warm-up provide.
 */
const firstWarmUpFactor = 20;
/** Quorate's warm-up before each row. Operations with a low rate need longer. */
const warmUpFactors: Readonly<Record<Workload['operation'], number>> = {
  mix: 3,
  'put-ttl': 3,
  cas: 4,
  create: 4,
  increment: 4,
  list: 6,
  touch: 6,
  watch: 6,
  transact: 4,
  lock: 10,
};

/** Runs the comparison. @throws QuorateError */
export async function compareWorkloads(
  scope: RunScope,
  settings: WorkloadSettings,
): Promise<readonly WorkloadResult[]> {
  const { signal, random } = scope;
  const { keys, seconds, nodes, scenarios } = settings;
  say('bench: preparing the clients');
  const certificates = settings.tls ? issueCertificates(scope, nodes) : undefined;
  // Only the Go generator loads a workload's own keys.
  const needsGo = scenarios.some(
    ({ client, workload }) => client !== 'node' || workloads[workload].ownKeys !== undefined,
  );
  const go = needsGo ? await goDrivers(scope, certificates?.client) : undefined;
  const node = nodeDriver(scope);
  const driverOf = ({ client }: Scenario) => (go && client !== 'node' ? go[client] : node);
  say('bench: starting the clusters');
  const etcd = await startEtcdContender(scope, settings, certificates);
  const quorate = await startQuorateContenders(scope, settings, certificates);
  const contenders = etcd === undefined ? quorate : [...quorate, etcd];
  const loader = go?.['grpc-go'] ?? node;
  for (const store of contenders) await fill(loader, store, keys, signal);
  const nextKey = scatteredKeys(random, 'uniform', keys);
  for (const contender of quorate) {
    if (signal.aborted) break;
    say(`bench: warming up ${contender.name}`);
    const job = { callers: 64, seconds: seconds * firstWarmUpFactor, nextKey };
    await loader.run(contender, { ...job, workload: 'ycsb-a' });
  }
  const results: WorkloadResult[] = [];
  for (const [index, scenario] of scenarios.entries()) {
    if (signal.aborted) break;
    const callers = `${scenario.callers} in flight`;
    say(`bench: row ${index + 1} of ${scenarios.length}: ${titleOf(scenario)}, ${callers}`);
    const isTransaction = workloads[scenario.workload].operation === 'transact';
    const able = contenders.filter(({ hasTransactions }) => hasTransactions || !isTransaction);
    for (const contender of able) await loader.prepare?.(contender, scenario.workload);
    const measured = await measureScenario(scope, settings, scenario, driverOf(scenario), able);
    const rates = measured.map((row) => `${row.cluster} ${formatCount(row.callsPerSecond)}/s`);
    say(`bench:   ${rates.join(', ')}`);
    results.push(...measured);
  }
  return results;
}

async function measureScenario(
  scope: RunScope,
  { keys, seconds, rounds }: WorkloadSettings,
  scenario: Scenario,
  driver: Driver,
  contenders: readonly Contender[],
): Promise<readonly WorkloadResult[]> {
  const { operation, distribution, ownKeys = keys } = workloads[scenario.workload];
  const nextKey =
    distribution === 'one-key' ? () => 0 : scatteredKeys(scope.random, distribution, ownKeys);
  const run = (contender: Contender, factor = 1) =>
    driver.run(contender, { ...scenario, nextKey, seconds: seconds * factor });
  for (const contender of contenders) {
    if (scope.signal.aborted) return [];
    await run(contender, contender.store === 'etcd' ? 1 : warmUpFactors[operation]);
  }
  const rows = await measureTurns(contenders, {
    rounds,
    signal: scope.signal,
    run,
    settle: () => sleep(scope.clock, seconds * 1_000),
    cpuMsOf: (contender) => usageOf(contender.pids())?.cpuMs,
  });
  driver.disconnect?.();
  return workloadResults(scenario, rows);
}

async function startQuorateContenders(
  scope: RunScope,
  { nodes, variants, baselines, roundTripMs }: WorkloadSettings,
  certificates: Certificates | undefined,
): Promise<readonly Contender[]> {
  const builds = [
    ...variants.map((flags) => ({ label: flags, build: thisBuild, flags })),
    ...baselines.map((build) => ({ label: basename(build), build, flags: '' })),
  ];
  const contenders: Contender[] = [];
  for (const { label, build, flags } of builds) {
    const cluster = await startCluster(scope, { build, nodes, flags, certificates });
    const delayed = await delayedAddress(scope, cluster.addresses[0], roundTripMs);
    const client = await connectClient(scope, cluster, {
      build,
      certificates,
      coordinator: delayed,
    });
    contenders.push({
      name: `Quorate ${label}`.trim(),
      store: 'quorate',
      addresses: delayed === undefined ? cluster.addresses : [delayed],
      client,
      compareAndSet: quorateCompareAndSet(client),
      operations: quorateOperations(client),
      hasTransactions: 'transact' in client,
      pids: () => cluster.pids(),
      mainPids: () => cluster.mainPids(),
    });
  }
  return contenders;
}

async function startEtcdContender(
  scope: RunScope,
  { nodes, roundTripMs }: WorkloadSettings,
  certificates: Certificates | undefined,
): Promise<Contender | undefined> {
  const etcd = await startEtcd(scope.clock, scope.folder, nodes, { certificates });
  if (typeof etcd === 'string') {
    say(`bench: measuring without etcd: ${etcd}`);
    return undefined;
  }
  scope.defer(() => etcd.stop());
  const tls = certificates && {
    rootCertificate: readFileSync(certificates.ca),
    privateKey: readFileSync(certificates.client),
    certChain: readFileSync(certificates.client),
  };
  const delayed = await delayedAddress(scope, etcd.leader, roundTripMs);
  const addresses = delayed === undefined ? etcd.addresses : [delayed];
  const hosts = addresses.map((address) => (tls ? `https://${address}` : address));
  const etcd3 = new Etcd3({ hosts, ...(tls && { credentials: tls }) });
  scope.defer(() => etcd3.close());
  const channelCredentials = tls
    ? credentials.createSsl(tls.rootCertificate, tls.privateKey, tls.certChain)
    : credentials.createInsecure();
  return {
    name: `etcd ${etcd.version}`,
    store: 'etcd',
    addresses,
    client: {
      get: (key) => etcd3.get(key).string(),
      put: (key, value) => etcd3.put(key).value(value).exec(),
    },
    compareAndSet: etcdCompareAndSet(scope, delayed ?? etcd.leader, channelCredentials),
    operations: etcdOperations(etcd3),
    hasTransactions: true,
    pids: etcd.pids,
  };
}

/** Starts a proxy that adds a round trip to a node's client port. @returns its address, or `undefined` for no delay. */
async function delayedAddress(
  { clock, defer }: RunScope,
  address: string | undefined,
  roundTripMs: number,
): Promise<string | undefined> {
  if (roundTripMs === 0) return undefined;
  const link = new ProxiedLink(clock, Number(address?.split(':').at(-1)));
  defer(() => link.close());
  link.forward.delayMs = roundTripMs / 2;
  link.backward.delayMs = roundTripMs / 2;
  return `${loopback}:${await link.listen()}`;
}
