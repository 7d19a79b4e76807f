/** Checks that a weaker consistency level is at least as available as a stronger one. */
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { type ConsistencyLevel, requiredAcks } from '../../../src/model/consistency-level.ts';
import { type SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { keyOnToken } from './key-on-token.ts';

const levels = ['ONE', 'TWO', 'THREE', 'QUORUM', 'ALL'] as const;

/**
 * Requires every level to succeed for which a key has enough replicas, through every ready node. The
 * clocks must be correct, and the running nodes connected.
 *
 * @param hasRebooted whether a lone node cannot vouch for its clock, and may ask for another node.
 */
export async function levelProblems(
  cluster: SimulatedCluster,
  hasRebooted: boolean,
): Promise<string[]> {
  const { ring, time } = cluster;
  const ready = cluster.names.filter((node) => cluster.isReady(node));
  const intact = ready.filter((node) => cluster.engine(node).parts.replica.status.servesReads);
  const checks = ready.flatMap((node) =>
    ring.heldRanges().flatMap(({ first, preferenceList: replicas }) => {
      const available = replicas.filter((replica) => intact.includes(replica)).length;
      return levels
        .filter((level) => requiredAcks(level, replicas.length) <= available)
        .map((level) => failureOf(cluster, node, keyOnToken(ring, first, node + level), level));
    }),
  );
  const isExcused = (failure: string) =>
    hasRebooted && ready.length === 1 && failure.includes('start another node');
  return (await time.settle(Promise.all(checks)))
    .flatMap((failure) => (failure === undefined || isExcused(failure) ? [] : failure))
    .slice(0, 1)
    .map((failure) => `with ${ready.join(', ')} running, ${failure}`);
}

async function failureOf(
  cluster: SimulatedCluster,
  node: string,
  key: Uint8Array,
  level: ConsistencyLevel,
): Promise<string | undefined> {
  const { coordinator } = cluster.engine(node).parts;
  const request = { key, level, timeoutMs: 5_000, isExplained: false };
  try {
    for (const ttlMs of [undefined, 60_000]) {
      await coordinator.write({ ...request, value: textValue('probe'), ttlMs });
      await coordinator.get(request);
    }
    await coordinator.write({ ...request, value: undefined });
    return undefined;
  } catch (error: unknown) {
    return `a request at ${level} through ${node} fails: ${QuorateError.from(error).message}`;
  }
}
