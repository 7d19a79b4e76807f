import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { type Clock, sleep } from '../../../src/runtime/clock.ts';
import { freePorts, host } from '../../../src/testing/free-ports.ts';
import type { Certificates } from './certificates.ts';
import type { PeerProxy } from './peer-proxy.ts';

/** A local cluster of the `etcd` on `PATH`, with default settings. */
export interface EtcdCluster {
  /** The leader at startup, as `host:port`. */
  readonly leader: string;
  /** All nodes, as `host:port`. */
  readonly addresses: readonly string[];
  /** Such as `3.7.4`. */
  readonly version: string;
  readonly pids: () => readonly number[];
  stop(): Promise<void>;
}

interface EtcdOptions {
  readonly certificates?: Certificates | undefined;
  /** Carries the peer traffic. */
  readonly proxy?: PeerProxy | undefined;
}

const startMsMax = 15_000;
const pollMs = 100;
const quotaBytes = 8 * 2 ** 30;

/** Starts etcd in a folder. @returns the reason if etcd is not installed or fails to start. */
export async function startEtcd(
  clock: Clock,
  folder: string,
  nodes: number,
  { certificates, proxy }: EtcdOptions,
): Promise<EtcdCluster | string> {
  const ports = await freePorts(3 * nodes);
  await proxy?.forward(ports.slice(nodes, 2 * nodes));
  const urlOf = (index: number) => `${certificates ? 'https' : 'http'}://${host}:${ports[index]}`;
  const httpUrlOf = (index: number) =>
    certificates ? `http://${host}:${ports[2 * nodes + index]}` : urlOf(index);
  const names = Array.from({ length: nodes }, (_none, index) => `etcd${index}`);
  const cluster = names.map((name, index) => `${name}=${urlOf(nodes + index)}`).join(',');
  const running = new Set<ChildProcess>();
  let failure: string | undefined;
  const exits = names.map((name, index) => {
    const args = argsOf(name, urlOf(index), urlOf(nodes + index), cluster, folder);
    args.push(`--listen-peer-urls=${urlOf(nodes + index).replace(host, proxy?.nodeHost ?? host)}`);
    if (certificates) args.push(...tlsArgsOf(certificates, index, httpUrlOf(index)));
    const child = spawn('etcd', args, {
      stdio: 'ignore',
      // Ctrl-C must reach only the benchmark, which then stops its servers.
      detached: true,
    });
    running.add(child);
    return new Promise<void>((resolve) => {
      const end = (reason: string) => {
        running.delete(child);
        failure ??= reason;
        resolve();
      };
      child.once('error', (error) =>
        end(error.message.includes('ENOENT') ? 'etcd is not installed' : error.message),
      );
      child.once('exit', (code) => end(`${name} exited with code ${code}`));
    });
  });
  const stop = async () => {
    for (const child of running) child.kill('SIGKILL');
    await Promise.all(exits);
  };
  const deadlineMs = clock.monotonicMs() + startMsMax;
  while (failure === undefined && clock.monotonicMs() < deadlineMs) {
    const states = await Promise.all(names.map((_name, index) => stateOf(httpUrlOf(index))));
    const leader = states.findIndex((state) => state?.isLeader);
    if (leader !== -1 && !states.includes(undefined)) {
      const pids = () => [...running].flatMap(({ pid }) => pid ?? []);
      const version = states[leader]?.version ?? '';
      const addresses = ports.slice(0, nodes).map((port) => `${host}:${port}`);
      return { leader: `${host}:${ports[leader]}`, addresses, version, pids, stop };
    }
    await sleep(clock, pollMs);
  }
  await stop();
  return failure ?? 'the etcd nodes did not elect a leader in time';
}

function argsOf(name: string, client: string, peer: string, cluster: string, folder: string) {
  return [
    `--name=${name}`,
    `--data-dir=${join(folder, name)}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=${cluster}`,
    `--quota-backend-bytes=${quotaBytes}`,
    ...['--logger=zap', '--log-level=error'],
  ];
}

/** Mutual TLS on the client and peer ports. */
function tlsArgsOf({ node, ca }: Certificates, index: number, httpUrl: string) {
  return [
    ...['--', '--peer-'].flatMap((prefix) => [
      `${prefix}cert-file=${node(index)}`,
      `${prefix}key-file=${node(index)}`,
      `${prefix}trusted-ca-file=${ca}`,
      `${prefix}client-cert-auth`,
    ]),
    // On a TLS port shared with HTTP, etcd would serve gRPC through Go's slower HTTP server.
    `--listen-client-http-urls=${httpUrl}`,
  ];
}

/** Whether a node is the leader, and its version; `undefined` if it knows no leader yet. */
async function stateOf(url: string) {
  try {
    const response = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
    const status: unknown = await response.json();
    const {
      leader,
      header,
      version = '',
    } = status as {
      leader?: string;
      header?: { member_id?: string };
      version?: string;
    };
    if (leader === undefined || leader === '0') return undefined;
    return { isLeader: leader === header?.member_id, version };
  } catch {
    return undefined;
  }
}
