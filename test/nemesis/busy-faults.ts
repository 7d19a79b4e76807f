/** Faults that test the outcomes that clients report. Each strikes a busy node during a burst of writes. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Credentials } from '../../src/client/transport/credentials.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import { writeClientCertificate } from './client-certificates.ts';
import type { Fault } from './faults.ts';
import { connectTo, fillResponseQuota, keepBusy } from './neighbors.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import type { OutcomeLoad } from './outcome-load.ts';

export const busyFaultKinds = [
  /** Needs TLS. */
  'certificate drain',
  'graceful stop',
  /** Needs workers, and Linux to find them. */
  'worker death',
  'full response quota',
  /** Cuts the peer links, so that writes in progress get an unknown outcome. */
  'busy isolation',
] as const;

export type BusyFaultKind = (typeof busyFaultKinds)[number];

export function isBusyFault(kind: string): kind is BusyFaultKind {
  return busyFaultKinds.some((busy) => busy === kind);
}

/** The other faults are events, and their burst ends with the event. */
const lastingKinds: readonly BusyFaultKind[] = ['full response quota', 'busy isolation'];
/** How long the burst runs before the fault strikes. */
const leadMs = 700;
/** Nodes drain a connection 3 s before the expiry; the rest is for connecting. */
const certificateLifeMsMin = 5_000;
/** Covers the half second in which a node notices that the drain is due. */
const saturationLeadMs = 3_100;
const saturationMs = 800;
/** How long before the expiry the file is replaced: before or after the first drain. */
const renewalLeadMsMin = 500;
const renewalLeadMsMax = 3_500;
/** Covers the second drain, of the clients that reconnected with the old certificate. */
const afterExpiryMs = 1_500;
const hourMs = 3_600_000;

/** The target of a fault. Aborting the signal ends the burst and the other extra clients. */
interface Strike {
  readonly cluster: NemesisCluster;
  readonly victim: string;
  readonly signal: AbortSignal;
  readonly renewalLeadMs: number;
  readonly saturate: (durationMs: number) => void;
  /** Starts the burst and lets it run for a moment. */
  readonly burst: (credentials?: Credentials) => Promise<void>;
}

/** Each returns whether the fault took effect. */
const strikes: Readonly<Record<BusyFaultKind, (strike: Strike) => Promise<boolean>>> = {
  'certificate drain': drainCertificate,
  'graceful stop': async ({ cluster, victim, burst }) => {
    await burst();
    return (await cluster.nodes.stopNode(victim)).code === 0;
  },
  'worker death': async ({ cluster, victim, burst }) => {
    await burst();
    const isKilled = killWorker(cluster.nodes.node(victim).pid);
    await sleep(leadMs);
    return isKilled;
  },
  'full response quota': async ({ cluster, victim, signal, burst }) => {
    const isFull = await fillResponseQuota(cluster, victim, signal);
    await burst();
    return isFull;
  },
  'busy isolation': async ({ cluster, victim, signal, burst }) => {
    await burst();
    cluster.network.hold(victim, 'both');
    signal.addEventListener('abort', () => cluster.network.heal(victim));
    return true;
  },
};

/** Chooses a random target and parameters for a fault. */
export function drawBusyFault(
  kind: BusyFaultKind,
  cluster: NemesisCluster,
  outcomes: OutcomeLoad,
  random: SeededRandom,
): Fault {
  const { nodes } = cluster;
  const victim = random.pick(candidatesFor(kind, cluster));
  const renewalLeadMs = renewalLeadMsMin + random.below(renewalLeadMsMax - renewalLeadMsMin);
  const ending = new AbortController();
  const { signal } = ending;
  const burst = async (credentials = nodes.credentials): Promise<void> => {
    signal.addEventListener('abort', await outcomes.burst(victim, credentials));
    await sleep(leadMs);
  };
  const fault: Fault = {
    kind,
    victim,
    words: victim,
    begin: async () => {
      const saturate = await keepBusy(cluster, victim, signal);
      const strike = { cluster, victim, signal, renewalLeadMs, saturate, burst };
      fault.hasMissed = !(await strikes[kind](strike));
      if (!lastingKinds.includes(kind)) ending.abort();
    },
    end: async () => {
      ending.abort();
      if (kind === 'graceful stop') await nodes.restart(victim);
    },
  };
  return fault;
}

function candidatesFor(kind: BusyFaultKind, cluster: NemesisCluster): readonly string[] {
  // Only the founders are reached through proxies.
  if (kind === 'busy isolation') return cluster.founders;
  const { names, withWorkers } = cluster;
  // The extra work keeps only the main process busy, so drains favor the nodes without a worker.
  if (kind === 'certificate drain') {
    return [...names, ...names.filter((name) => !withWorkers.includes(name))];
  }
  return kind === 'worker death' && withWorkers.length > 0 ? withWorkers : names;
}

/** Runs the burst with a certificate that is about to expire. Only typed clients reread its file. */
async function drainCertificate(strike: Strike): Promise<boolean> {
  const { cluster, victim, signal, renewalLeadMs, saturate, burst } = strike;
  const folder = cluster.nodes.folder.path;
  const untilMs = Math.ceil((Date.now() + certificateLifeMsMin) / 1_000) * 1_000;
  const certificate = join(folder, `client-${untilMs}.pem`);
  writeClientCertificate(folder, certificate, untilMs);
  // The other clients do not reveal a GOAWAY.
  const witness = connectTo(cluster, victim, { certificate });
  signal.addEventListener('abort', () => witness.destroy());
  let isDrained = false;
  witness.once('goaway', () => {
    isDrained = true;
  });
  witness.request({ ':path': '/v1/keys/absent' }).on('error', ignore).resume();
  const renewal = sleepUntil(untilMs - renewalLeadMs).then(() =>
    writeClientCertificate(folder, certificate, untilMs + hourMs),
  );
  // Calls cross the GOAWAY only if they are waiting in the socket when the node decides to drain.
  const saturation = sleepUntil(untilMs - saturationLeadMs).then(() => saturate(saturationMs));
  const end = sleepUntil(untilMs + afterExpiryMs);
  await Promise.all([burst({ certificate }), renewal, saturation, end]);
  return isDrained;
}

/** Kills the worker among a node's child processes. @returns whether the node had one. */
function killWorker(nodePid: number): boolean {
  const worker = readProcessFile(`${nodePid}/task/${nodePid}/children`)
    .split(' ')
    .find((pid) => pid !== '' && readProcessFile(`${pid}/cmdline`).startsWith('quorate worker'));
  return worker !== undefined && process.kill(Number(worker), 'SIGKILL');
}

/** Empty if the process has exited. */
function readProcessFile(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8');
  } catch {
    return '';
  }
}

function sleepUntil(timeMs: number): Promise<void> {
  return sleep(Math.max(timeMs - Date.now(), 0));
}

function ignore(): void {}
