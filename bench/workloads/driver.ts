/** The interface between the clusters under test and the clients that generate their load. */
import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { Random } from '../../src/runtime/random.ts';
import { chooseKeys, type Distribution } from '../support/key-choice.ts';
import type { Figures } from '../support/measure.ts';
import type { NodeOperations } from './node-operations.ts';
import type { WorkloadName } from './workload.ts';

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
  /** Writes a key conditionally, and retries until the write is applied. */
  readonly compareAndSet: (key: string) => Promise<void>;
  readonly operations: NodeOperations;
  /** False for a baseline that predates transactions. */
  readonly hasTransactions: boolean;
  readonly pids: () => readonly number[];
  /** The processes whose main threads are measured; absent for etcd, which has no main thread. */
  readonly mainPids?: () => readonly number[];
}

/** Generates load with one kind of client. */
export interface Driver {
  /** Writes `count` consecutive shared keys. @throws QuorateError if a key cannot be written. */
  fill(store: Store, firstKey: number, count: number): Promise<void>;
  run(contender: Contender, job: Job): Promise<Figures>;
  /** Writes the own keys of a workload. @throws QuorateError if a key cannot be written. */
  prepare?(store: Store, name: WorkloadName): Promise<void>;
  /** Closes the watches and streams that runs have left open. */
  disconnect?(): void;
}

interface Job {
  readonly workload: WorkloadName;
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
  store: Store,
  keys: number,
  signal: AbortSignal,
): Promise<void> {
  for (let done = 0; done < keys && !signal.aborted; done += fillBatchKeys) {
    say(`bench: loading ${store.name}: ${formatCount(done)} of ${formatCount(keys)} keys`);
    await driver.fill(store, done, Math.min(fillBatchKeys, keys - done));
  }
}
