import { requiredAcks } from '../../model/consistency-level.ts';
import { describeStorageProblem } from '../../model/node-health.ts';
import { tokenCount } from '../../model/partitioner.ts';
import type { HeldRange } from '../../model/ring.ts';
import { zoneTolerance } from '../../model/zone-tolerance.ts';
import { clockSkewMsMax } from '../protocol/clock-monitor.ts';
import { isFull } from './disk-space.ts';
import { hasRebuildSources, lacksIntactMajority, salvageGuide } from './intact-majority.ts';
import { joiningNodes } from './joining-nodes.ts';
import type { HealthSummary, ObservedCluster, ObservedNode } from './observed-cluster.ts';
import { failureSummary } from './request-failures.ts';

/** Summarizes cluster health from one node's view, reporting the most urgent condition. */
export function summarizeHealth(cluster: ObservedCluster): HealthSummary {
  return (
    notReady(cluster) ??
    outage(cluster) ??
    storageProblem(cluster) ??
    clockSkew(cluster) ??
    failureSummary(cluster) ??
    degraded(cluster) ??
    healing(cluster) ??
    allWell(cluster)
  );
}

/** This node is starting or draining, which takes priority over its view of its peers. */
function notReady(cluster: ObservedCluster): HealthSummary | undefined {
  const { node, status, nodes, warnings = [] } = cluster;
  if (status === 'ready') return undefined;
  if (status === 'draining') {
    return {
      tone: 'warning',
      state: `${node} is stopping`,
      effect: 'it no longer accepts requests',
    };
  }
  const missing = nodes.filter(({ name, liveness }) => name !== node && liveness !== 'up');
  const state = `${node} is starting`;
  if (missing.length === 0 && warnings.length > 0)
    return { tone: 'warning', state, effect: 'see its warnings if it does not become ready' };
  if (missing.length === 0)
    return { tone: 'healing', state, effect: 'it will accept requests shortly' };
  // Peers that are running but also waiting have unknown liveness, and are not the cause.
  const down = missing.filter(({ liveness }) => liveness === 'down');
  const awaited = down.length > 0 ? down : missing;
  const advice = reconnection(awaited, false).join(' ');
  return { tone: 'warning', state, effect: `it is waiting for ${list(awaited)}`, advice };
}

/** Some keys have too few replicas for QUORUM. */
function outage(cluster: ObservedCluster): HealthSummary | undefined {
  const lost = { reads: 0, writes: 0 };
  const areas: { readonly first: number; last: number }[] = [];
  for (const range of cluster.tokenRanges) {
    const { first, last } = range;
    const reach = quorumReach(range, cluster.nodes);
    if (reach === 'all') continue;
    const tokens = last - first + 1;
    lost.writes += tokens;
    if (reach === 'none') lost.reads += tokens;
    const area = areas.at(-1);
    if (area?.last === first - 1) area.last = last;
    else areas.push({ first, last });
  }
  if (lost.writes === 0) return undefined;
  // On a byte-ordered ring a quarter of the tokens may have nearly all keys.
  const keys =
    cluster.partitioner === 'hash' || lost.writes === tokenCount
      ? portionOfKeys(lost.writes / tokenCount)
      : `the keys of tokens ${areas.map(({ first, last }) => `${first}–${last}`).join(' and ')}`;
  const what = lost.reads === lost.writes ? 'reads and writes' : 'writes';
  const effect = `QUORUM ${what} are unavailable for ${keys}`;
  return { tone: 'bad', state: causes(cluster), effect, advice: remedy(cluster) };
}

/** The QUORUM requests for which enough replicas are available. */
export type QuorumReach = 'all' | 'reads' | 'none';

/** The requests that a token range can serve. */
export function quorumReach(range: HeldRange, nodes: readonly ObservedNode[]): QuorumReach {
  const { readers, writers } = sparesOfRange(range, nodes);
  // A QUORUM write first reads versions from a quorum, so an unreadable range is also unwritable.
  if (readers < 0) return 'none';
  return writers < 0 ? 'reads' : 'all';
}

/** A joint range needs a quorum of both its old and its new replicas. */
function sparesOfRange({ preferenceList, next }: HeldRange, nodes: readonly ObservedNode[]) {
  const old = sparesOf(preferenceList, nodes);
  const { readers, writers } = next.length === 0 ? old : sparesOf(next, nodes);
  return { readers: Math.min(old.readers, readers), writers: Math.min(old.writers, writers) };
}

/** The number of readable and of writable replicas in excess of a quorum. */
function sparesOf(holders: readonly string[], nodes: readonly ObservedNode[]) {
  const up = nodes.filter(({ name, liveness }) => holders.includes(name) && liveness === 'up');
  const required = requiredAcks('QUORUM', holders.length);
  return {
    readers: up.filter(({ servesReads }) => servesReads).length - required,
    writers: up.filter(({ takesWrites }) => takesWrites).length - required,
  };
}

function portionOfKeys(fraction: number): string {
  if (fraction === 1) return 'all keys';
  const isClose = ([value]: readonly [number, string]) => Math.abs(value - fraction) < 0.005;
  const name = portions.find(isClose)?.[1] ?? `${Math.max(1, Math.round(fraction * 100))} %`;
  return `${name} of the keys`;
}

const portions: readonly (readonly [number, string])[] = [
  [1 / 5, 'a fifth'],
  [1 / 4, 'a quarter'],
  [1 / 3, 'a third'],
  [1 / 2, 'half'],
  [2 / 3, 'two thirds'],
  [3 / 4, 'three quarters'],
];

/** Unreachable peers, except those that are only joining. */
function absentNodes(cluster: ObservedCluster): readonly ObservedNode[] {
  const joining = joiningNodes(cluster);
  return cluster.nodes.filter(
    (each) => each.name !== cluster.node && each.liveness !== 'up' && !joining.includes(each),
  );
}

/** A node that reaches no peer is more likely partitioned than the sole survivor. */
function isIsolated({ node, nodes }: ObservedCluster): boolean {
  const others = nodes.filter(({ name }) => name !== node);
  return others.length > 1 && others.every(({ liveness }) => liveness !== 'up');
}

/** Lists the nodes that are down, joining, rebuilding or out of disk space. */
function causes(cluster: ObservedCluster): string {
  const { node, nodes } = cluster;
  const down = absentNodes(cluster);
  if (isIsolated(cluster)) return `${node} cannot reach any other node`;
  const up = nodes.filter(({ liveness }) => liveness === 'up');
  const rebuilding = up.filter((each) => !each.servesReads);
  const joining = joiningNodes(cluster).filter(({ name }) =>
    cluster.tokenRanges.some(({ next }) => next.includes(name)),
  );
  const full = up.filter(isFull);
  const unhealthy = up.filter(({ health }) => health?.storageProblem);
  const clauses = [
    down.length > 0 && `${list(down)} ${are(down)} down`,
    joining.length > 0 && `${list(joining)} ${are(joining)} joining`,
    rebuilding.length > 0 && `${list(rebuilding)} ${are(rebuilding)} rebuilding`,
    full.length > 0 && `${list(full)} ${full.length === 1 ? 'has a full disk' : 'have full disks'}`,
    ...unhealthy.map(({ name, health }) => `${name} has ${health?.storageProblem} storage`),
  ].filter((clause) => clause !== false);
  return clauses.join(', ');
}

function storageProblem(cluster: ObservedCluster): HealthSummary | undefined {
  const { name, health } = cluster.nodes.find((node) => node.health?.storageProblem) ?? {};
  if (name === undefined || health?.storageProblem === undefined) return undefined;
  const state = describeStorageProblem(name, health.storageProblem);
  const effect = 'writes through it are refused or delayed';
  return { tone: 'warning', state, effect, advice: remedy(cluster) };
}

/** Clock skew is rare and harmful enough to take priority over a node being down. */
function clockSkew({ node, nodes, clock }: ObservedCluster): HealthSummary | undefined {
  const aheadMs = nodes.map((each) => (each.name === node ? 0 : each.clockAheadMs));
  const known = aheadMs.filter((ms) => ms !== undefined).sort((left, right) => left - right);
  const medianMs = known[Math.floor(known.length / 2)] ?? 0;
  if (clock === 'apart') return clockHeadline(node, -medianMs);
  // With only two clocks there is no way to tell which is wrong.
  if (known.length < 3) return undefined;
  const wrong = nodes.find(({ health }, index) => {
    // Offsets are imprecise on slow links, so the node's own report takes precedence.
    if (health?.failing.every(({ code }) => code !== 'CLOCK_SKEW')) return false;
    const ms = aheadMs[index];
    return ms !== undefined && Math.abs(ms - medianMs) > clockSkewMsMax;
  });
  return wrong && clockHeadline(wrong.name, (wrong.clockAheadMs ?? 0) - medianMs);
}

function clockHeadline(node: string, aheadMs: number): HealthSummary {
  const distance = `${formatSpan(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`;
  const state =
    aheadMs === 0 ? `The clock of ${node} is wrong` : `The clock of ${node} is ${distance}`;
  return { tone: 'warning', state, effect: 'it rejects writes until its clock is corrected' };
}

function formatSpan(ms: number): string {
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`;
  return `${Math.round(ms / 3_600_000)} h`;
}

/** Some nodes are unavailable, but every range has a quorum. */
function degraded(cluster: ObservedCluster): HealthSummary | undefined {
  const rebuild = ownRebuild(cluster);
  if (rebuild !== undefined) return rebuild;
  const state = causes(cluster);
  if (state === '') return undefined;
  const advice = remedy(cluster);
  const tone = advice === undefined ? 'healing' : 'warning';
  return { tone, state, effect: 'QUORUM reads and writes are still available', advice };
}

const noMajority =
  'No majority of intact replicas is reachable, so a new rebuild or a ring change cannot help now.';

function salvageAdvice(nodes: readonly ObservedNode[]): string {
  // A rebuild may have finished with the missing node already.
  const hasRebuild = nodes.some(({ liveness, servesReads }) => liveness === 'up' && !servesReads);
  const stalled = hasRebuild ? ' and status against a rebuilding node shows no progress' : '';
  return `If the missing data is lost for good${stalled}, run quorate salvage FILE -s with the addresses of all survivors, and import the file into a new cluster: see ${salvageGuide}. A salvage changes nothing, so you can run it now for a second copy.`;
}

/** What to do about nodes that are down or have a disk problem; `undefined` if none is. */
function remedy(cluster: ObservedCluster): string | undefined {
  const { node, nodes } = cluster;
  const down = absentNodes(cluster);
  const replaced = nodes.filter(({ health }) => health?.storageProblem === 'replaced');
  if (replaced.some(({ name }) => !hasRebuildSources(cluster, name)))
    return lastCopyAdvice(replaced, down);
  const full = nodes.filter(isFull);
  const mayRebuild = !lacksIntactMajority(cluster);
  const steps = mayRebuild ? [] : [noMajority];
  if (isIsolated(cluster) && down.every((each) => each.remedy === undefined)) {
    steps.push(
      `Check whether the other nodes are running; if so, fix the network of ${node}; if not, read their logs and start them with their data.`,
    );
  } else {
    steps.push(...reconnection(down, mayRebuild));
  }
  if (!mayRebuild) steps.push(salvageAdvice(nodes));
  if (full.length > 0) steps.push(`Free some space for ${listAll(full)}.`);
  steps.push(...nodes.flatMap((each) => storageAdvice(each) ?? []));
  if (steps.length === 0) return undefined;
  if (spareNodes(cluster) === 0)
    steps.push('Until then, another node failure may cause an outage.');
  return steps.join(' ');
}

function storageAdvice({ name, health }: ObservedNode): string | undefined {
  const problem = health?.storageProblem;
  if (problem === 'replaced')
    return `Restore the data files of ${name}. If they are lost, restart it with --rebuild --join HOST:PORT while all other nodes are up.`;
  if (problem === 'read-only')
    return `Repair and remount the file system of ${name}, then restart the node.`;
  return problem ? `Check the disk of ${name}.` : undefined;
}

/**
 * For nodes whose data files were deleted or replaced on disk, and that the others could not rebuild. Such
 * a node still reads the files that it has open, so stopping it could destroy the last copy.
 */
function lastCopyAdvice(replaced: readonly ObservedNode[], down: readonly ObservedNode[]): string {
  const start = down.length === 0 ? '' : `, bring back ${listAll(down)} without a rebuild`;
  return [
    `Do not stop ${listAll(replaced)}: the files that are still open may hold the only copy of some keys.`,
    'Run quorate export FILE now; if that fails, run quorate salvage FILE -s with the addresses of all running nodes.',
    `Then put the data files back if you can${start}, wait for any running rebuild, and run status again.`,
    `If this advice remains, stop the applications, save the keys again and import them into a new cluster: see ${salvageGuide}.`,
  ].join(' ');
}

/** How to bring back nodes that are not up. */
function reconnection(absent: readonly ObservedNode[], mayRebuild: boolean): readonly string[] {
  const known = [...new Set(absent.flatMap((each) => each.remedy ?? []))];
  const rest = absent.filter((each) => each.remedy === undefined);
  if (rest.length === 0) return known;
  const named = known.length > 0 || !mayRebuild ? listAll(rest) : undefined;
  const [them, their] = rest.length === 1 ? ['it', 'its'] : ['them', 'their'];
  const start = `Start ${named ?? them} again`;
  if (!mayRebuild) return [...known, `${start} with ${their} data, or fix ${their} network.`];
  const ifLost =
    rest.length === 1 ? 'if its disk is lost, start it' : 'if a disk is lost, start its node';
  return [
    ...known,
    `${start} or fix ${their} network; ${ifLost} with --rebuild --join HOST:PORT, naming a running node.`,
  ];
}

/** How many more node failures every range can tolerate at QUORUM. */
function spareNodes({ tokenRanges, nodes }: ObservedCluster): number {
  const spares = tokenRanges.map((range) => sparesOfRange(range, nodes));
  return Math.min(...spares.flatMap(({ readers, writers }) => [readers, writers]));
}

function ownRebuild({ node, rebuild, nodes }: ObservedCluster): HealthSummary | undefined {
  if (rebuild === undefined || nodes.some(({ liveness }) => liveness !== 'up')) return undefined;
  const { sources, sourcesDone, keysCopied } = rebuild;
  const effect = `${count(keysCopied, 'key')} copied, ${sourcesDone} of ${sources} nodes done`;
  return { tone: 'healing', state: `${node} is rebuilding`, effect };
}

/** All nodes are up, but some are catching up or repairing corrupt keys. */
function healing({ node, nodes, damagedKeys }: ObservedCluster): HealthSummary | undefined {
  const tone = 'healing';
  const behind = nodes.filter(
    (each) => each.missedWrites > 0 || each.dirtyTokens > 0 || each.mayLackSinceMs !== undefined,
  );
  if (behind.length > 0) {
    const missed = sum(behind.map(({ missedWrites }) => missedWrites));
    const dirty = sum(behind.map(({ dirtyTokens }) => dirtyTokens));
    const effect =
      missed > 0
        ? `${count(missed, 'missed write')} to replay`
        : `${dirty > 0 ? count(dirty, 'token') : 'dirty tokens are'} being compared with the other nodes`;
    return { tone, state: `${list(behind)} ${are(behind)} catching up`, effect };
  }
  if (damagedKeys === 0) return undefined;
  const state = `${node} found ${count(damagedKeys, 'corrupt key')}`;
  return { tone, state, effect: 'repairing from the other replicas' };
}

function allWell(cluster: ObservedCluster): HealthSummary {
  const spare = spareNodes(cluster);
  const zones = zoneTolerance(cluster);
  const { warnings = [], warningKinds = [] } = cluster;
  // Scripts wait for "All is well", also in clusters that run without users by choice.
  const isWell = warnings.length === 0 || warningKinds.join() === 'open-access';
  const state = isWell ? 'All is well' : `Serving, with ${count(warnings.length, 'warning')}`;
  if (cluster.nodes.length === 1)
    return { tone: 'good', state, effect: 'one node holds the only copy' };
  if (spare === 0) return { tone: 'good', state, effect: 'QUORUM needs every node' };
  if (zones?.isTolerant) return { tone: 'good', state, effect: zones.message };
  const effect = spare === 1 ? 'any one node may fail' : `any ${spare} nodes may fail`;
  return { tone: 'good', state, effect };
}

function list(nodes: readonly ObservedNode[]): string {
  return nodes.length > 3 ? `${nodes.length} nodes` : listAll(nodes);
}

function listAll(nodes: readonly ObservedNode[]): string {
  const names = nodes.map(({ name }) => name);
  return [names.slice(0, -1).join(', '), names.at(-1)].filter(Boolean).join(' and ');
}

const are = ({ length }: readonly unknown[]) => (length === 1 ? 'is' : 'are');

const sum = (counts: readonly number[]) => counts.reduce((total, each) => total + each, 0);

function count(items: number, noun: string): string {
  return `${items.toLocaleString('en')} ${noun}${items === 1 ? '' : 's'}`;
}
