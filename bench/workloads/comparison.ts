/** Starts equally sized Quorate and etcd clusters, loads the same keys, and measures them in turns. */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { Etcd3 } from 'etcd3';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { startBuild, thisBuild } from '../build-cluster.ts';
import { type Certificates, issueCertificates } from '../certificates.ts';
import { startEtcd } from '../etcd-cluster.ts';
import { measure } from '../measure.ts';
import type { RunScope } from '../run-scope.ts';
import { goDrivers } from './go-driver.ts';
import { nodeDriver } from './node-driver.ts';
import { type WorkloadResult, type WorkloadSettings, workloadResults } from './report.ts';
import {
  type Contender,
  type Driver,
  fill,
  type Job,
  scatteredKeys,
  workloads,
  workloadsOf,
} from './workload.ts';

/** Runs the comparison. @throws QuorateError */
export async function compareWorkloads(
  scope: RunScope,
  settings: WorkloadSettings,
): Promise<readonly WorkloadResult[]> {
  const { signal, random } = scope;
  const { keys, seconds, rounds } = settings;
  say('bench: preparing the clients');
  const node = nodeDriver(scope);
  const certificates = settings.tls ? issueCertificates(scope, settings.nodes) : undefined;
  const needsGo = settings.clients.some((client) => client !== 'node');
  const go = needsGo ? await goDrivers(scope, certificates?.client) : undefined;
  say('bench: starting the clusters');
  const contenders = await startContenders(scope, settings, certificates);
  for (const contender of contenders) await fill(go?.['grpc-go'] ?? node, contender, keys, signal);
  const drivers = settings.clients.map((client) => ({
    client,
    driver: client !== 'node' && go ? go[client] : node,
  }));
  const choosers = {
    uniform: scatteredKeys(random, 'uniform', keys),
    zipf: scatteredKeys(random, 'zipf', keys),
  };
  say('bench: warming up');
  const nextKey = choosers.uniform;
  // A lock makes so few calls that the JIT needs much longer.
  const lockWarmUps = settings.workloads.some((name) => workloads[name].lock)
    ? settings.callers.map((callers) => ({
        workload: workloads.lock,
        callers,
        seconds: 15 * seconds,
        nextKey,
      }))
    : [];
  const warmUps = [
    { workload: workloads['ycsb-a'], callers: 64, seconds: 3 * seconds, nextKey },
    ...lockWarmUps,
  ];
  for (const { driver } of drivers) {
    for (const contender of contenders) await warmUp(driver, contender, warmUps, signal);
  }
  const phases = drivers.flatMap((driver) =>
    workloadsOf(driver.client, settings.workloads).flatMap((workload) =>
      settings.callers.flatMap((callers) =>
        contenders.map((contender) => ({ ...driver, workload, callers, contender })),
      ),
    ),
  );
  const rows = await measure(phases, {
    ...{ rounds, signal, say, reversesEvenRounds: true },
    describe: ({ contender, client, workload, callers }) =>
      `${contender.name}, ${client}, ${workload}, ${callers} in flight`,
    pidsOf: ({ contender }) => contender.pids(),
    mainPidsOf: ({ contender }) => contender.mainPids?.() ?? [],
    load: ({ driver, contender, workload: name, callers }) => {
      const workload = workloads[name];
      const nextKey = choosers[workload.distribution];
      return driver.run(contender, { workload, callers, seconds, nextKey });
    },
  });
  return workloadResults(rows);
}

async function warmUp(
  driver: Driver,
  contender: Contender,
  jobs: readonly Job[],
  signal: AbortSignal,
): Promise<void> {
  for (const job of jobs) if (!signal.aborted) await driver.run(contender, job);
}

async function startContenders(
  scope: RunScope,
  { nodes, variants, baselines }: WorkloadSettings,
  certificates: Certificates | undefined,
): Promise<readonly Contender[]> {
  const etcd = await startEtcd(scope.clock, scope.folder, nodes, certificates);
  if (typeof etcd === 'string') throw new QuorateError('CONFIGURATION', {}, etcd);
  scope.defer(() => etcd.stop());
  const etcd3 = connectEtcd(etcd.addresses, certificates);
  scope.defer(() => etcd3.close());
  const contenders: Contender[] = [];
  for (const flags of new Set(['', ...variants])) {
    const cluster = await startBuild(scope, { directory: thisBuild, nodes, flags, certificates });
    contenders.push({ ...cluster, name: `Quorate ${flags}`.trim(), store: 'quorate' });
  }
  for (const directory of baselines) {
    const cluster = await startBuild(scope, { directory, nodes, flags: '', certificates });
    contenders.push({ ...cluster, name: `Quorate ${basename(directory)}`, store: 'quorate' });
  }
  const client = {
    get: (key: string) => etcd3.get(key).string(),
    put: (key: string, value: string) => etcd3.put(key).value(value).exec(),
  };
  return [...contenders, { ...etcd, name: `etcd ${etcd.version}`, store: 'etcd', client }];
}

function connectEtcd(addresses: readonly string[], certificates: Certificates | undefined): Etcd3 {
  if (certificates === undefined) return new Etcd3({ hosts: [...addresses] });
  const own = readFileSync(certificates.client);
  const rootCertificate = readFileSync(certificates.authority);
  return new Etcd3({
    hosts: addresses.map((address) => `https://${address}`),
    credentials: { rootCertificate, privateKey: own, certChain: own },
  });
}
