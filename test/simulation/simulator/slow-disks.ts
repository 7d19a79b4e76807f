/**
 * Checks a cluster in which one disk, or every disk, is too slow for a sustained load. What waits for a disk
 * stays bounded, status names the disk, the other nodes serve every write, and the replicas converge once
 * the load has ended. Sizes and limits are scaled down together.
 */
import { encodeText } from '../../../src/base/bytes.ts';
import { requestLifeMsMax } from '../../../src/base/limits.ts';
import { keepsHints, repairModes } from '../../../src/model/repair-mode.ts';
import { compareVersions, type Version } from '../../../src/model/version.ts';
import { requestBytes } from '../../../src/server/protocol/message-bytes.ts';
import { isPostponed, type ReplicaRequest } from '../../../src/server/protocol/replica-messages.ts';
import { summarizeHealth } from '../../../src/server/status/health-summary.ts';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { statusOf } from '../../support/simulated-connection.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { rethrowUnlessFailedRequest } from './backups.ts';
import { differences } from './differences.ts';
import { ScaledCapacity } from './scaled-capacity.ts';

export interface SlowDisks {
  readonly isEveryDisk: boolean;
  readonly mode: (typeof repairModes)[number];
  readonly write: 'put' | 'create' | 'put, mostly of one key';
  readonly valueBytes: number;
  readonly timeoutMs: number;
  /** The load as a multiple of the disk's throughput. */
  readonly overload: number;
  /** Whether one coordinator takes all writes, so that the quota of its link fills before the disk's queue. */
  readonly hasOneCoordinator: boolean;
}

const divisor = 32;
const bytesPerSecond = (4 * 1024 * 1024) / divisor;
const loadMs = 30_000;
const convergeMsMax = 1_200_000;
/** A checkpoint also carries the memtable, which the simulated journal limits. */
const memtableBytesMax = 512 * 1024;
/** A batch starts or waits as a whole, and may exceed a limit. */
const batchBytesMax = 256 * 1024;

/** @returns any violations. */
export async function probeSlowDisks(
  seed: number,
  wanted: Partial<SlowDisks> = {},
): Promise<readonly string[]> {
  const random = new SeededRandom(seed * 2 + 62_309);
  const settings: SlowDisks = {
    isEveryDisk: random.fraction() < 0.3,
    mode: random.pick(repairModes),
    write: random.pick(['put', 'put', 'create', 'put, mostly of one key'] as const),
    valueBytes: random.pick([8_000, 30_000]),
    timeoutMs: random.pick([500, 2_000, 2_000, 30_000]),
    overload: random.pick([2.5, 5]),
    hasOneCoordinator: random.fraction() < 0.3,
    ...wanted,
  };
  const capacity = new ScaledCapacity();
  capacity.limitDiskQueue(divisor, settings.hasOneCoordinator);
  const { mode, isEveryDisk } = settings;
  const options = { seed, nodes: 3, mode, isDurable: true, isAudited: true };
  const cluster = await SimulatedCluster.start({ ...options, capacity: capacity.limits });
  const slow = isEveryDisk ? cluster.names : [random.pick(cluster.names)];
  const problems = new Set<string>();
  const meters = slow.map((node) => throttle(cluster, node, settings, problems));
  const { stored, isNamed } = await runLoad(cluster, random, { ...settings, slow }, problems);
  const hasDropped = meters.some(
    ({ refusedBytes }) => refusedBytes > capacity.limits.startedWriteBytesMax,
  );
  // Creates and the writes of one key may wait at their coordinator instead of the disk.
  if ((hasDropped || settings.write === 'put') && !isNamed)
    problems.add('status never named a slow disk');
  const keys = stored.map(({ key }) => key);
  await cluster.time.advance(requestLifeMsMax);
  const hasProposals = (node: string) => cluster.engine(node).parts.storage.proposals.count > 0;
  await cluster.time
    .until(() => cluster.owesNothing() && !cluster.names.some(hasProposals), convergeMsMax, 1_000)
    .catch(() => {
      problems.add('the repair backlog or the abandoned proposals do not drain');
    });
  // Without hints, only anti-entropy finds a write that a full link never sent, or that a replica's equally
  // slow peers stored after it had repaired the token.
  const isTracked = keepsHints(mode) || !(isEveryDisk || settings.hasOneCoordinator);
  if (isTracked && differences(cluster, keys).length > 0)
    problems.add('replicas differ, and no hint or dirty token tells of it');
  for (const { key, version } of stored) {
    const held = cluster.names.map((node) => cluster.engine(node).parts.storage.versionOf(key));
    if (held.filter((each) => compareVersions(each, version) >= 0).length < 2)
      problems.add('an acknowledged write is lost');
  }
  await cluster.time.advance(60_000);
  const { tone, state } = summarizeHealth(await cluster.time.settle(statusOf(cluster, 'replica0')));
  if (tone !== 'good') problems.add(`status long after the load: ${state}`);
  return [...problems, ...cluster.audit.problems()].map(
    (problem) => `${JSON.stringify(settings)}: ${problem}`,
  );
}

/** Slows a disk, and measures what waits for it without relying on the node's own accounting. */
function throttle(
  cluster: SimulatedCluster,
  node: string,
  { write }: SlowDisks,
  problems: Set<string>,
) {
  const { startedWriteBytesMax, waitingWriteShareBytes } = cluster.capacity;
  // After its proposal is flushed, an accept may wait two more commits for its promise. The queue
  // admits one limit of new writes meanwhile.
  const startedBytesMax = (write === 'create' ? 2 : 1) * startedWriteBytesMax;
  const { fileSystem } = cluster.disk(node);
  fileSystem.bytesPerSecond = bytesPerSecond;
  fileSystem.onCommit = (changes) => {
    const bytes = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
    if (bytes > 2 * startedWriteBytesMax + memtableBytesMax + batchBytesMax)
      problems.add(`a transaction of ${node} exceeds its limit`);
  };
  const { replica, storage } = cluster.engine(node).parts;
  const handle = replica.handle.bind(replica);
  const meter = { refusedBytes: 0 };
  // A decisive accept that repeats a started one bypasses the queue, so only their number bounds it.
  const openBytes = { repeated: 0, other: 0 };
  const kindOf = (request: ReplicaRequest) =>
    request.operation === 'accept' &&
    request.isDecisive &&
    storage.proposals.hasAccepted(request.key, request.proposal.version)
      ? 'repeated'
      : 'other';
  replica.handle = (requests, respond, deadlineMs) => {
    const sizes = requests.map(requestBytes);
    const kinds = requests.map(kindOf);
    for (const [index, kind] of kinds.entries()) openBytes[kind] += sizes[index] ?? 0;
    const onReply: typeof respond = (index, reply) => {
      openBytes[kinds[index] ?? 'other'] -= sizes[index] ?? 0;
      if (isPostponed(reply)) meter.refusedBytes += sizes[index] ?? 0;
      respond(index, reply);
    };
    handle(requests, onReply, deadlineMs);
    if (openBytes.repeated > startedBytesMax + batchBytesMax)
      problems.add(`the repeated accepts of ${node} exceed its limit`);
    if (openBytes.other > startedBytesMax + 4 * waitingWriteShareBytes + 2 * batchBytesMax)
      problems.add(`the unanswered requests of ${node} exceed its limit`);
  };
  return meter;
}

/** Writes at a fixed rate. */
async function runLoad(
  cluster: SimulatedCluster,
  random: SeededRandom,
  settings: SlowDisks & { readonly slow: readonly string[] },
  problems: Set<string>,
) {
  const { time } = cluster;
  const { slow, valueBytes, timeoutMs } = settings;
  const stored: { readonly key: Uint8Array; readonly version: Version }[] = [];
  const write = async (index: number, node: string) => {
    const isShared = settings.write === 'put, mostly of one key' && index % 2 === 0;
    const key = encodeText(isShared ? 'shared' : `${String.fromCharCode(index % 128)}${index}`);
    const value = textValue(`${index}`.padEnd(valueBytes));
    const request = { key, level: 'QUORUM', timeoutMs, isExplained: false } as const;
    const { coordinator } = cluster.engine(node).parts;
    if (settings.write !== 'create')
      return stored.push({
        key,
        version: (await coordinator.write({ ...request, value })).version,
      });
    const change = { kind: 'write', condition: { kind: 'absent' }, value } as const;
    const result = await coordinator.writeIf({ ...request, change });
    return result.isApplied && stored.push({ key, version: result.record.version });
  };
  const calls: Promise<unknown>[] = [];
  const everyMs = (1_000 * valueBytes) / (settings.overload * bytesPerSecond);
  const healthy = cluster.names.find((name) => !slow.includes(name)) ?? 'replica0';
  let isNamed = false;
  for (let index = 0; index * everyMs < loadMs; index++) {
    const node = settings.hasOneCoordinator ? healthy : random.pick(cluster.names);
    const onError = (error: unknown) => {
      rethrowUnlessFailedRequest(error);
      if (!slow.includes(node)) problems.add(`a write through a healthy node failed: ${error}`);
    };
    calls.push(write(index, node).catch(onError));
    await time.advance(everyMs);
    if (isNamed || (index * everyMs) % 1_000 >= everyMs) continue;
    // Simulated heartbeats carry no warnings, so only the slow node shows its own.
    const asked = Math.floor((index * everyMs) / 1_000) % 2 === 0 ? node : random.pick(slow);
    const status = await time.settle(statusOf(cluster, asked));
    const { state, advice } = summarizeHealth(status);
    const shown = `${state} ${advice} ${status.warnings}`;
    isNamed = slow.some((name) => shown.includes(`disk of ${name}`));
  }
  await time.settle(Promise.all(calls));
  return { stored, isNamed };
}
