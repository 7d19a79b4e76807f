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
/** Nodes drain a connection 3 s before the expiry, and check for that every half second. */
const pauseLeadMs = 3_200;
const pauseMs = 600;
/** Lets the signal stop the node before a volley arrives. */
const stopMs = 100;
/** Each way. Makes the rounds of a write long enough for the cut to interrupt them. */
const linkDelayMs = 75;
const volleyEveryMs = 100;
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
  /** Starts the burst and lets it run for a moment. */
  readonly burst: (credentials?: Credentials) => Promise<void>;
  /** Connects idle clients. @returns a function that sends a volley of increments through them. */
  readonly connectVolleys: (credentials?: Credentials) => Promise<() => void>;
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
  'busy isolation': isolate,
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
  const connectVolleys = async (credentials = nodes.credentials): Promise<() => void> => {
    const { send, end } = await outcomes.volleys(victim, credentials);
    signal.addEventListener('abort', end);
    return send;
  };
  const fault: Fault = {
    kind,
    victim,
    words: victim,
    begin: async () => {
      await keepBusy(cluster, victim, signal);
      const strike = { cluster, victim, signal, renewalLeadMs, burst, connectVolleys };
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
  // A pause stops only the main process, so drains favor the nodes without a worker.
  if (kind === 'certificate drain') {
    return [...names, ...names.filter((name) => !withWorkers.includes(name))];
  }
  return kind === 'worker death' && withWorkers.length > 0 ? withWorkers : names;
}

/** Runs the burst with a certificate that is about to expire. Only typed clients reread its file. */
async function drainCertificate(strike: Strike): Promise<boolean> {
  const { cluster, victim, signal, renewalLeadMs, burst, connectVolleys } = strike;
  const folder = cluster.nodes.folder.path;
  const lifeMs = 2 * (await measureConnectMs(strike)) + leadMs + pauseLeadMs;
  const untilMs = Math.ceil((Date.now() + lifeMs) / 1_000) * 1_000;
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
  const sendVolley = await connectVolleys({ certificate });
  // A node tracks a certificate from the first call of its connection.
  sendVolley();
  const crossing = sleepUntil(untilMs - pauseLeadMs).then(() => crossGoAway(strike, sendVolley));
  const end = sleepUntil(untilMs + afterExpiryMs);
  await Promise.all([burst({ certificate }), renewal, crossing, end]);
  return isDrained;
}

/** Clients must connect before their drain is due, which takes seconds on a slow machine. */
async function measureConnectMs({ connectVolleys }: Strike): Promise<number> {
  const startMs = performance.now();
  await connectVolleys();
  return performance.now() - startMs;
}

/**
 * Makes calls cross the GOAWAY of a drain. They must be the first unread data of their connection when
 * the node decides to drain. A paused node runs its overdue timers before it reads its sockets.
 */
async function crossGoAway({ cluster, victim }: Strike, sendVolley: () => void): Promise<void> {
  cluster.nodes.pause(victim);
  await sleep(stopMs);
  sendVolley();
  await sleep(pauseMs - stopMs);
  cluster.nodes.resume(victim);
}

/** Cuts the peer links while increments are in every round of their write. */
async function isolate(strike: Strike): Promise<boolean> {
  const { cluster, victim, signal, burst, connectVolleys } = strike;
  const { network } = cluster;
  const timer = setInterval(await connectVolleys(), volleyEveryMs);
  signal.addEventListener('abort', () => network.heal(victim));
  network.delay(victim, linkDelayMs);
  await burst().finally(() => clearInterval(timer));
  // On silent links the writes would only time out, and no client resends after a timeout.
  network.refuse(victim);
  return true;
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
