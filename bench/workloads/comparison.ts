/** Starts Quorate and etcd clusters, loads the same keys into each, and measures them alternately. */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { Etcd3 } from 'etcd3';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { type Certificates, issueCertificates } from '../certificates.ts';
import { startCluster, thisBuild } from '../cluster.ts';
import { startEtcd } from '../etcd-cluster.ts';
import { measure } from '../measure.ts';
import type { RunScope } from '../run-scope.ts';
import { connectClient } from '../typed-client.ts';
import { etcdCompareAndSet, quorateCompareAndSet } from './compare-and-set.ts';
import { goDrivers } from './go-driver.ts';
import { nodeDriver } from './node-driver.ts';
import { type WorkloadResult, type WorkloadSettings, workloadResults } from './report.ts';
import type { Scenario } from './scenarios.ts';
import { type Contender, fill, type Job, scatteredKeys, workloads } from './workload.ts';

const pageKeysMax = 1_000;
/**
 * Warm-up time as a multiple of `--seconds`. The mix warms up the code that all calls share, which
 * Node.js 24 keeps optimizing for about 100,000 calls. Locks make few calls, so they also need longer.
 */
const warmUpFactors = { mix: 30, cas: 3, create: 3, increment: 3, list: 3, lock: 15 };

/** Runs the comparison. @throws QuorateError */
export async function compareWorkloads(
  scope: RunScope,
  settings: WorkloadSettings,
): Promise<readonly WorkloadResult[]> {
  const { signal, random } = scope;
  const { keys, seconds, rounds, nodes, etcdNodes } = settings;
  const skipMissing = (error: unknown): undefined => {
    if (!settings.skipsMissingTools) throw error;
    say(`bench: omitting some rows: ${QuorateError.from(error).message}`);
  };
  say('bench: preparing the clients');
  const certificates = settings.tls
    ? issueCertificates(scope, Math.max(nodes, etcdNodes))
    : undefined;
  const needsGo = settings.scenarios.some(({ client }) => client !== 'node');
  const go = needsGo ? await goDrivers(scope, certificates?.client).catch(skipMissing) : undefined;
  const drivers = { ...go, node: nodeDriver(scope) };
  const scenarios = settings.scenarios.flatMap((scenario) => {
    const driver = drivers[scenario.client];
    return driver === undefined ? [] : [{ ...scenario, driver }];
  });
  say('bench: starting the clusters');
  const etcd = await startEtcdContender(scope, etcdNodes, certificates).catch(skipMissing);
  const quorate = await startQuorateContenders(scope, settings, certificates);
  const contenders = etcd === undefined ? quorate : [...quorate, etcd];
  for (const store of contenders)
    await fill(drivers['grpc-go'] ?? drivers.node, store, keys, signal);
  const choosers = {
    uniform: scatteredKeys(random, 'uniform', keys),
    zipf: scatteredKeys(random, 'zipf', keys),
    'one-key': () => 0,
  };
  const jobOf = ({ workload: name, callers }: Scenario): Job => {
    const workload = workloads[name];
    const nextKey = choosers[workload.distribution];
    return { workload, callers, seconds, nextKey, pageKeys: Math.min(keys, pageKeysMax) };
  };
  say('bench: warming up');
  for (const { driver, ...scenario } of warmUpsOf(scenarios)) {
    const job = jobOf(scenario);
    const warmUp = { ...job, seconds: seconds * warmUpFactors[job.workload.operation] };
    for (const contender of contenders) if (!signal.aborted) await driver.run(contender, warmUp);
  }
  const phases = scenarios.flatMap((scenario) =>
    contenders.map((contender) => ({ ...scenario, contender })),
  );
  const rows = await measure(phases, {
    ...{ rounds, signal, say, reversesEvenRounds: true },
    describe: ({ contender, client, workload, callers }) =>
      `${contender.name}, ${client}, ${workload}, ${callers} in flight`,
    pidsOf: ({ contender }) => contender.pids(),
    mainPidsOf: ({ contender }) => contender.mainPids?.() ?? [],
    load: (phase) => phase.driver.run(phase.contender, jobOf(phase)),
  });
  return workloadResults(rows);
}

/** Each client warms up with gets and puts, and then with each other operation that it measures. */
function warmUpsOf<Item extends Scenario>(scenarios: readonly Item[]): readonly Item[] {
  const warmUps = new Map<string, Item>();
  for (const scenario of scenarios) {
    const { client, workload, callers } = scenario;
    const { operation } = workloads[workload];
    warmUps.set(client, { ...scenario, workload: 'ycsb-a', callers: 64 });
    const key = `${client} ${operation} ${callers}`;
    if (operation !== 'mix' && !warmUps.has(key)) warmUps.set(key, scenario);
  }
  return [...warmUps.values()];
}

async function startQuorateContenders(
  scope: RunScope,
  { nodes, variants, baselines }: WorkloadSettings,
  certificates: Certificates | undefined,
): Promise<readonly Contender[]> {
  const builds = [
    ...variants.map((flags) => ({ label: flags, build: thisBuild, flags })),
    ...baselines.map((build) => ({ label: basename(build), build, flags: '' })),
  ];
  const contenders: Contender[] = [];
  for (const { label, build, flags } of builds) {
    const cluster = await startCluster(scope, { build, nodes, flags, certificates });
    const client = await connectClient(scope, cluster, { build, certificates });
    contenders.push({
      name: `Quorate ${label}`.trim(),
      store: 'quorate',
      addresses: cluster.addresses,
      coordinator: cluster.addresses[0] ?? '',
      client,
      compareAndSet: quorateCompareAndSet(client),
      pids: () => cluster.pids(),
      mainPids: () => cluster.mainPids(),
    });
  }
  return contenders;
}

async function startEtcdContender(
  scope: RunScope,
  nodes: number,
  certificates: Certificates | undefined,
): Promise<Contender> {
  const etcd = await startEtcd(scope.clock, scope.folder, nodes, { certificates });
  if (typeof etcd === 'string') throw usageError(etcd);
  scope.defer(() => etcd.stop());
  const tls = certificates && {
    rootCertificate: readFileSync(certificates.ca),
    privateKey: readFileSync(certificates.client),
    certChain: readFileSync(certificates.client),
  };
  const hosts = etcd.addresses.map((address) => (tls ? `https://${address}` : address));
  const etcd3 = new Etcd3({ hosts, ...(tls && { credentials: tls }) });
  scope.defer(() => etcd3.close());
  const channelCredentials = tls
    ? credentials.createSsl(tls.rootCertificate, tls.privateKey, tls.certChain)
    : credentials.createInsecure();
  return {
    name: `etcd ${etcd.version}`,
    store: 'etcd',
    addresses: etcd.addresses,
    coordinator: etcd.leader,
    client: {
      get: (key) => etcd3.get(key).string(),
      put: (key, value) => etcd3.put(key).value(value).exec(),
    },
    compareAndSet: etcdCompareAndSet(scope, etcd.leader, channelCredentials),
    pids: etcd.pids,
  };
}
