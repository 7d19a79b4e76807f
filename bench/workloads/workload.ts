/** The operation mixes of the etcd comparison, and the interface of the clients that run them. */

import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { Random } from '../../src/runtime/random.ts';
import { chooseKeys, type Distribution } from '../key-choice.ts';
import type { Figures } from '../measure.ts';

export const keyWorkloadNames = ['put', 'get', 'ycsb-a', 'ycsb-b', 'ycsb-f'] as const;
export const workloadNames = [
  ...keyWorkloadNames,
  'lock',
  'lock-any-node',
  'lock-one-node',
] as const;
export type WorkloadName = (typeof workloadNames)[number];

export const clientNames = ['grpc-go', 'grpc-go-pipeline', 'node'] as const;
export type ClientName = (typeof clientNames)[number];

/** The chosen workloads that a client runs. */
export function workloadsOf(
  client: ClientName,
  chosen: readonly WorkloadName[],
): readonly WorkloadName[] {
  if (client !== 'grpc-go-pipeline') return chosen;
  return chosen.filter((name) => name === 'put' || name === 'get');
}

export interface Workload {
  readonly readShare: number;
  /** YCSB's read-modify-write: a get and an unconditional put, counted as one operation. */
  readonly readBeforeWrite: boolean;
  readonly distribution: Distribution;
  /** Replaces reads and writes by acquisitions of one lock. Says where a caller sends its calls. */
  readonly lock?: 'own-node' | 'any-node' | 'one-node';
}

const locking = { readShare: 0, readBeforeWrite: false, distribution: 'uniform' } as const;

export const workloads: Readonly<Record<WorkloadName, Workload>> = {
  put: { readShare: 0, readBeforeWrite: false, distribution: 'uniform' },
  get: { readShare: 1, readBeforeWrite: false, distribution: 'uniform' },
  'ycsb-a': { readShare: 0.5, readBeforeWrite: false, distribution: 'zipf' },
  'ycsb-b': { readShare: 0.95, readBeforeWrite: false, distribution: 'zipf' },
  'ycsb-f': { readShare: 0.5, readBeforeWrite: true, distribution: 'zipf' },
  lock: { ...locking, lock: 'own-node' },
  'lock-any-node': { ...locking, lock: 'any-node' },
  'lock-one-node': { ...locking, lock: 'one-node' },
};

export const value: string = 'v'.repeat(100);

/** The calls that a workload makes through a Node.js client. */
export interface StoreClient {
  get(key: string): Promise<unknown>;
  put(key: string, value: string): Promise<unknown>;
}

/** A running cluster under test. */
export interface Contender {
  readonly name: string;
  readonly store: 'quorate' | 'etcd';
  readonly addresses: readonly string[];
  readonly client: StoreClient;
  readonly pids: () => readonly number[];
  /** The processes whose main threads are measured; absent for etcd, which has no main thread. */
  readonly mainPids?: () => readonly number[];
}

/** Generates load with one kind of client. */
export interface Driver {
  /** Writes `count` consecutive keys. @throws QuorateError if a key cannot be written. */
  fill(contender: Contender, firstKey: number, count: number): Promise<void>;
  run(contender: Contender, job: Job): Promise<Figures>;
}

export interface Job {
  readonly workload: Workload;
  readonly callers: number;
  readonly seconds: number;
  readonly nextKey: () => number;
}

export const fillCallers = 256;
export const keysMax = 10_000_000;
/** A prime above `keysMax`, so multiplying by it permutes the keys. */
const scatterPrime = 179_424_673;

/** Chooses key numbers. As in YCSB, popular keys are scattered instead of sharing a storage page. */
export function scatteredKeys(
  random: Random,
  distribution: Distribution,
  keys: number,
): () => number {
  const nextRank = chooseKeys(random, distribution, keys);
  return () => (nextRank() * scatterPrime) % keys;
}

const fillBatchKeys = 25_000;

/** Writes all keys and reports progress. */
export async function fill(
  driver: Driver,
  contender: Contender,
  keys: number,
  signal: AbortSignal,
): Promise<void> {
  for (let done = 0; done < keys && !signal.aborted; done += fillBatchKeys) {
    say(`bench: loading ${contender.name}: ${formatCount(done)} of ${formatCount(keys)} keys`);
    await driver.fill(contender, done, Math.min(fillBatchKeys, keys - done));
  }
}
