/** The operation mixes of the etcd comparison, and the interface of the clients that run them. */

import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { Random } from '../../src/runtime/random.ts';
import { chooseKeys, type Distribution } from '../key-choice.ts';
import type { Figures } from '../measure.ts';

export const defaultWorkloadNames = ['put', 'get', 'ycsb-a', 'ycsb-b', 'ycsb-f'] as const;
export const workloadNames = [
  ...defaultWorkloadNames,
  'put-one-key',
  'get-one-key',
  'cas',
  'cas-one-key',
  'create',
  'increment',
  'increment-one-key',
  'list',
  'lock',
  'lock-any-node',
  'lock-one-node',
] as const;
export type WorkloadName = (typeof workloadNames)[number];

export const clientNames = ['grpc-go', 'grpc-go-pipeline', 'node'] as const;
export type ClientName = (typeof clientNames)[number];

export interface Workload {
  /** The clients that implement the workload. */
  readonly clients: readonly ClientName[];
  /** `mix` consists of gets and puts. `lock` acquires and releases a single lock. */
  readonly operation: 'mix' | 'cas' | 'create' | 'increment' | 'list' | 'lock';
  readonly readShare: number;
  /** YCSB's read-modify-write: a get and an unconditional put, counted as one operation. */
  readonly readBeforeWrite: boolean;
  readonly distribution: Distribution | 'one-key';
  /**
   * Where a Go caller sends its calls: to a random node each time, to a node assigned to the
   * caller, to the first node, or to the contender's `coordinator`.
   */
  readonly routing: 'any-node' | 'own-node' | 'first-node' | 'coordinator';
}

const put: Workload = {
  clients: clientNames,
  operation: 'mix',
  readShare: 0,
  readBeforeWrite: false,
  distribution: 'uniform',
  routing: 'any-node',
};
const ycsb: Workload = { ...put, clients: ['grpc-go', 'node'], distribution: 'zipf' };
const goOnly: Workload = { ...put, clients: ['grpc-go'], routing: 'coordinator' };
const cas: Workload = { ...put, clients: ['node'], operation: 'cas' };
const increment: Workload = { ...goOnly, operation: 'increment', routing: 'any-node' };

export const workloads: Readonly<Record<WorkloadName, Workload>> = {
  put,
  get: { ...put, readShare: 1 },
  'ycsb-a': { ...ycsb, readShare: 0.5 },
  'ycsb-b': { ...ycsb, readShare: 0.95 },
  'ycsb-f': { ...ycsb, readShare: 0.5, readBeforeWrite: true },
  'put-one-key': { ...goOnly, distribution: 'one-key' },
  'get-one-key': { ...goOnly, distribution: 'one-key', readShare: 1 },
  cas,
  'cas-one-key': { ...cas, distribution: 'one-key' },
  create: { ...goOnly, operation: 'create', routing: 'any-node' },
  increment,
  'increment-one-key': { ...increment, distribution: 'one-key' },
  list: { ...goOnly, operation: 'list' },
  lock: { ...goOnly, operation: 'lock', routing: 'own-node' },
  'lock-any-node': { ...goOnly, operation: 'lock', routing: 'any-node' },
  'lock-one-node': { ...goOnly, operation: 'lock', routing: 'first-node' },
};

export const value: string = 'v'.repeat(100);

/** The calls that a workload makes through a Node.js client. */
export interface StoreClient {
  get(key: string): Promise<unknown>;
  put(key: string, value: string): Promise<unknown>;
}

/** A running cluster that keys can be loaded into. */
export interface Store {
  readonly name: string;
  readonly store: 'quorate' | 'etcd';
  readonly addresses: readonly string[];
  readonly client: StoreClient;
}

/** A cluster under test. */
export interface Contender extends Store {
  /** The node that receives single-node workloads: Quorate's first node, or etcd's leader. */
  readonly coordinator: string;
  /** Writes a key conditionally, and retries until the write is applied. */
  readonly compareAndSet: (key: string) => Promise<void>;
  readonly pids: () => readonly number[];
  /** The processes whose main threads are measured; absent for etcd, which has no main thread. */
  readonly mainPids?: () => readonly number[];
}

/** Generates load with one kind of client. */
export interface Driver {
  /** Writes `count` consecutive keys. @throws QuorateError if a key cannot be written. */
  fill(store: Store, firstKey: number, count: number): Promise<void>;
  run(contender: Contender, job: Job): Promise<Figures>;
}

export interface Job {
  readonly workload: Workload;
  readonly callers: number;
  readonly seconds: number;
  readonly nextKey: () => number;
  /** The number of keys that a list reads. */
  readonly pageKeys: number;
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
  store: Store,
  keys: number,
  signal: AbortSignal,
): Promise<void> {
  for (let done = 0; done < keys && !signal.aborted; done += fillBatchKeys) {
    say(`bench: loading ${store.name}: ${formatCount(done)} of ${formatCount(keys)} keys`);
    await driver.fill(store, done, Math.min(fillBatchKeys, keys - done));
  }
}
