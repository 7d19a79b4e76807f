/** The operations that the latency and failover benchmarks run against both stores. */
import type { PeerProxy } from '../servers/peer-proxy.ts';

/** The indexes of a store's three nodes. */
export const nodeIndexes: readonly number[] = [0, 1, 2];
/** Long enough that nothing expires during a run. */
export const ttlSeconds = 3_600;

export interface StoreOptions {
  /** The deadline of each gRPC call. */
  readonly timeoutMs: number;
  readonly proxy?: PeerProxy;
}

/** A running cluster. Each operation calls the given node, and rejects unless it succeeds. */
export interface Store {
  readonly name: string;
  /** The index of Quorate's first node, or of etcd's leader at startup. */
  readonly primary: number;
  readonly primaryPid: number | undefined;
  /** Finds a key with this prefix for which the primary is the first replica or the leader. */
  keyOfPrimary(prefix: string): Promise<string>;
  get(node: number, key: string): Promise<unknown>;
  /** @returns the new version. */
  put(node: number, key: string): Promise<string>;
  /** Writes an absent key with a TTL. */
  create(node: number, key: string): Promise<unknown>;
  /** @returns the new version. */
  compareAndSet(node: number, key: string, version: string): Promise<string>;
  increment(node: number, key: string): Promise<unknown>;
  /** Creates one contender for a lock. */
  locker(name: string): Promise<Locker>;
}

/** After a failure, the caller may repeat either operation through any node. */
export interface Locker {
  /** Resolves when the caller may start to work. */
  acquire(node: number): Promise<void>;
  release(node: number): Promise<void>;
}
