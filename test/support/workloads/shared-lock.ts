import assert from 'node:assert/strict';
import type { AcquireRequest } from '../../../generated/quorate/v1/lock.ts';
import { encodeText } from '../../../src/base/bytes.ts';
import { takeReachedPaths } from '../../../src/base/rare-paths.ts';
import { durationToMs } from '../../../src/wire/version-proto.ts';
import { SimulatedCluster, type SimulatedClusterOptions } from '../simulated-cluster.ts';
import { SimulatedConnection } from '../simulated-connection.ts';

const key = encodeText('lock:a');
export const forwarded = 'lock: waiter is forwarded';

/** Starts three nodes, and returns calls of LockService for one lock. */
export async function startSharedLock(options: SimulatedClusterOptions = {}) {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, ...options });
  const { time } = cluster;
  const [first = '', second = '', third = ''] = cluster.replicasOf(key);
  const at = (node: string) => {
    const connection = new SimulatedConnection(cluster, node);
    void connection.connect();
    return connection;
  };
  const acquire = (node: string, request: Partial<AcquireRequest> = {}) =>
    at(node).acquire({ name: 'a', ...request });
  /** Acquires without a connection, which could lose the grant after the node has sent it. */
  const waitAt = (node: string, signal: AbortSignal = new AbortController().signal) => {
    const query = { key, isFair: true, mayWait: true, ttlMs: 30_000 };
    const { locks } = cluster.engine(node).parts;
    return locks.acquire({ ...query, label: undefined, waiterId: undefined }, signal);
  };
  /** Takes the lock, and leaves a waiter in line whose call was forwarded. */
  const holdWhile = async <Grant>(wait: () => Promise<Grant>) => {
    const earlier = await time.settle(acquire(third));
    const holding = acquire(first);
    await time.advance(100);
    const waiting = wait().catch(() => undefined);
    await time.advance(100);
    assert.equal(takeReachedPaths().get(forwarded), 1);
    const [{ lease }] = await time.settle(Promise.all([holding, at(first).release(earlier.lease)]));
    return { lease, waiting };
  };
  const holdWithForwardedWaiter = () => holdWhile(() => acquire(second));
  /** Counts the grants, and checks that they exclude each other. */
  const rateThrough = async (
    nodes: readonly string[],
    callers = 16,
    durationMs = 1_000,
    request: Partial<AcquireRequest> = {},
  ) => {
    const endMs = time.nowMs + durationMs;
    let [calls, grants, isHeld] = [0, 0, false];
    const next = () => nodes[calls++ % nodes.length] ?? '';
    const loop = async () => {
      while (time.nowMs < endMs) {
        const sentMs = time.nowMs;
        const { lease, validFor } = await acquire(next(), request);
        if (time.nowMs >= sentMs + (durationToMs(validFor) ?? 0))
          assert.ok((await at(next()).renew(lease)).held);
        assert.ok(!isHeld, 'the lock has two holders');
        isHeld = true;
        await time.sleep(1);
        isHeld = false;
        assert.ok((await at(next()).release(lease)).released);
        if (time.nowMs < endMs) grants++;
      }
    };
    await time.settle(Promise.all(Array.from({ length: callers }, loop)));
    return grants;
  };
  takeReachedPaths();
  return {
    cluster,
    time,
    first,
    second,
    third,
    at,
    acquire,
    waitAt,
    holdWhile,
    holdWithForwardedWaiter,
    rateThrough,
  };
}

/** Deletes the lock without LockService, so that no call is forwarded. */
export async function deleteLock(cluster: SimulatedCluster, node: string): Promise<void> {
  const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
  const { coordinator } = cluster.engine(node).parts;
  await cluster.time.settle(coordinator.write({ ...request, value: undefined }));
}
