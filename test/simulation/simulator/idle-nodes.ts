/** After the faults and the load, a node must not count work that has ended. Such a leak shows only much later. */
import { formatHex } from '../../../src/base/bytes.ts';
import type { CapacityLimits } from '../../../src/base/capacity-limits.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { reservedKeys } from '../../../src/model/decision-key.ts';
import { isTombstone } from '../../../src/model/record-layout.ts';
import { recordBytes } from '../../../src/model/versioned-value.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';

/** Longer than any request lives. Background work makes a node busy only for moments. */
const idleMsMax = 40_000;
const key = Uint8Array.of(0);

/** Advances time until each of the running `nodes` has been idle. @returns any violations. */
export async function idleProblems(
  cluster: SimulatedCluster,
  nodes = cluster.names,
): Promise<string[]> {
  const { time } = cluster;
  const endMs = time.nowMs + idleMsMax;
  const problems: string[] = [];
  for (const node of nodes) {
    let problem = await workOf(cluster, node);
    while (problem !== undefined && time.nowMs < endMs) {
      await time.advance(37);
      problem = await workOf(cluster, node);
    }
    if (problem !== undefined) problems.push(`long after the faults, ${node} ${problem}`);
  }
  return problems;
}

/** Describes an intent or a commit that a running node still stores, if there is any. */
export function transactionRemainsOn(cluster: SimulatedCluster, node: string): string | undefined {
  if (!cluster.isUp(node)) return undefined;
  const { storage } = cluster.engine(node).parts;
  const [intent] = storage.intents.all();
  if (intent !== undefined) return `${node} has an intent for key ${formatHex(intent.key)}`;
  let remains: string | undefined;
  storage.skim(reservedKeys, (decisionKey, record) => {
    if (!isTombstone(record)) remains = `${node} has the commit ${formatHex(decisionKey)}`;
    return remains === undefined;
  });
  return remains;
}

/** A node does not report its reserved bytes, but they fill a limit that leaves no room for them. */
async function workOf(cluster: SimulatedCluster, node: string): Promise<string | undefined> {
  if (!cluster.isUp(node) || cluster.host(node).isPaused) return undefined;
  const { coordinator, storage } = cluster.engine(node).parts;
  if (storage.beforeChange !== undefined) return 'still saves records for an export';
  if (!coordinator.isIdle) return 'still counts requests or writes';
  if (within(cluster, { startedWriteBytesMax: 1 }, () => cluster.diskQueue(node).isFull))
    return 'still counts writes in its disk queue';
  const limits = { requestBytesInFlightMax: recordBytes(key, undefined), readBytesInFlightMax: 0 };
  const request = { key, level: 'ONE', timeoutMs: 1, isExplained: false } as const;
  let isRefused = false;
  within(cluster, limits, () => coordinator.get(request)).catch((error: unknown) => {
    isRefused = QuorateError.from(error).code === 'OVERLOADED';
  });
  await cluster.time.advance(0);
  return isRefused ? 'still reserves bytes for requests' : undefined;
}

function within<Result>(
  { capacity }: SimulatedCluster,
  limits: Partial<CapacityLimits>,
  call: () => Result,
): Result {
  const before = { ...capacity };
  Object.assign(capacity, limits);
  try {
    return call();
  } finally {
    Object.assign(capacity, before);
  }
}
