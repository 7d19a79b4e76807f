import { hashPartitioner } from '../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../src/model/ring.ts';
import {
  type DashboardState,
  dashboardState,
} from '../../../src/server/api/http/routes/dashboard-state.ts';
import type { ActivitySample } from '../../../src/server/api/metrics/activity-sample.ts';
import {
  advanceChange,
  beginChange,
  tokensLeft,
  tokensMoving,
} from '../../../src/server/ring/ring-change.ts';
import { planLeave } from '../../../src/server/ring/ring-plan.ts';
import type { DescribedCluster, DescribedNode } from '../../../src/wire/cluster-proto.ts';
import { describedCluster, describedNode } from '../cluster/described-cluster.ts';

/**
 * A synthetic cluster state, for viewing the dashboard in situations that are hard to reproduce.
 */
export interface Situation {
  readonly count?: number;
  readonly copies?: number;
  readonly nodes?: Readonly<Record<string, Partial<DescribedNode>>>;
  readonly cluster?: Partial<DescribedCluster>;
  readonly seconds?: number;
  readonly isIdle?: boolean;
  /** Whether replica3 is halfway through decommissioning. */
  readonly isLeaving?: boolean;
  /** For how long calls have failed. */
  readonly failingSeconds?: number;
}

const healthy = {
  failing: [],
  uptimeMs: 12 * 86_400_000,
  versionLeadMs: 0,
  disk: { dataBytes: 182e6, freeBytes: 41.3e9, sizeBytes: 80e9 },
};

const down = {
  health: undefined,
  downForMs: 240_000,
  liveness: 'down',
  servesReads: false,
  takesWrites: false,
  problem: 'connection refused',
} as const;

/** The ring while replica4 bootstraps: replica0 owns two adjacent ranges. */
const joiningRanges: DescribedCluster['tokenRanges'] = [
  { first: 0, last: 31, preferenceList: ['replica0', 'replica1'], next: ['replica0', 'replica4'] },
  { first: 32, last: 63, preferenceList: ['replica0', 'replica1'], next: [] },
  { first: 64, last: 127, preferenceList: ['replica1', 'replica2'], next: [] },
  { first: 128, last: 191, preferenceList: ['replica2', 'replica3'], next: [] },
  { first: 192, last: 255, preferenceList: ['replica3', 'replica0'], next: [] },
];

export const situations = {
  healthy: {},
  'requests-fail': {
    nodes: {
      replica1: { health: { ...healthy, failing: [{ kind: 'ttl', code: 'CLOCK_SKEW' }] } },
      replica2: down,
    },
  },
  'disk-stalled': {
    nodes: { replica2: { takesWrites: false, health: { ...healthy, storageProblem: 'stalled' } } },
  },
  new: { seconds: 4, isIdle: true },
  'one-down': { nodes: { replica2: { ...down, missedWrites: 1_284 } } },
  refused: {
    nodes: {
      replica2: {
        ...down,
        problem:
          'replica2 cannot reach replica0 at the address in its replicas file (connection refused): nodes must be able to connect to each other',
      },
    },
  },
  'two-down': {
    nodes: { replica1: { ...down, missedWrites: 311 }, replica2: down },
    failingSeconds: 95,
  },
  back: { nodes: { replica2: { missedWrites: 1_284 } } },
  rebuilding: {
    nodes: { replica0: { servesReads: false } },
    cluster: { rebuild: { sources: 3, sourcesDone: 1, keysCopied: 12_345 } },
  },
  'full-disk': { nodes: { replica1: { takesWrites: false } } },
  'wrong-clock': { nodes: { replica1: { clockAheadMs: -7_200_000 } } },
  starting: { nodes: { replica2: { liveness: 'unknown' } }, cluster: { status: 'initializing' } },
  changing: { isLeaving: true },
  joining: { count: 5, cluster: { tokenRanges: joiningRanges } },
  'held-up': { isLeaving: true, nodes: { replica3: down } },
  one: { count: 1 },
  two: { count: 2, copies: 2 },
  three: { count: 3 },
  five: { count: 5, nodes: { replica3: down } },
  seven: { count: 7, copies: 5, nodes: { replica3: down, replica4: down } },
  twenty: { count: 20, nodes: { replica7: down, replica8: down } },
} as const satisfies Record<string, Situation>;

/** The state that a node would send to a page that has just been opened. */
export function invent(situation: Situation, nowMs: number): DashboardState {
  const { count = 4, copies = 3, seconds = 900, isIdle = false } = situation;
  const names = Array.from({ length: count }, (_, index) => `replica${index}`);
  const nodes = names.map((name, index): DescribedNode => {
    const isSelf = index === 0;
    return describedNode({
      name,
      host: `10.0.0.${index + 1}`,
      port: 9_090,
      entries: 184_203 + 977 * index,
      roundTripMs: isSelf ? undefined : 0.3 + 0.11 * index,
      clockAheadMs: isSelf ? undefined : ((index * 7) % 5) - 2,
      health: healthy,
      ...situation.nodes?.[name],
    });
  });
  const first = new Ring({
    epoch: 1,
    partitioner: hashPartitioner,
    replicationFactor: copies,
    owners: evenOwners(names),
  });
  const ring = situation.isLeaving === true ? halfLeft(first, 'replica3') : first;
  const tokenRanges = ring.heldRanges().map((range) => ({
    ...range,
    next: [...range.next],
    preferenceList: [...range.preferenceList],
  }));
  const cluster = describedCluster({
    node: 'replica0',
    clusterName: 'shop',
    partitioner: 'hash',
    nodes,
    tokenRanges,
    ringChange: ring.change && changeOf(ring, nodes),
    ...situation.cluster,
  });
  const lastMs = Math.floor(nowMs / 1_000) * 1_000;
  const activity = Array.from({ length: seconds }, (_, index) => {
    const point = inventPoint(lastMs - (seconds - index) * 1_000, isIdle);
    const isFailing = seconds - index <= (situation.failingSeconds ?? 0);
    return { ...point, failed: isFailing ? Math.round(point.reads / 2) : 0 };
  });
  return dashboardState(cluster, activity);
}

/** The ring while a node leaves it. */
function halfLeft(first: Ring, leaver: string): Ring {
  const { id, command, owners } = planLeave(first, leaver);
  let ring = beginChange(first, { id, command, owners, leaver, isPaused: false, without: [] });
  for (let step = 0; step < 4; step++) ring = advanceChange(ring, 32, () => true) ?? ring;
  return ring;
}

function changeOf(ring: Ring, nodes: readonly DescribedNode[]): DescribedCluster['ringChange'] {
  const waitsFor = nodes.filter(({ liveness }) => liveness !== 'up').map(({ name }) => name);
  return {
    planId: ring.change?.id ?? '',
    command: ring.change?.command ?? '',
    leaver: ring.change?.leaver ?? '',
    tokensLeft: tokensLeft(ring),
    tokensTotal: tokensMoving(ring),
    tokensJoint: ring.jointTokens.tokens().length,
    isPaused: false,
    isAborted: false,
    waitsFor,
    dispensable: waitsFor,
  };
}

function inventPoint(timeMs: number, isIdle: boolean): ActivitySample {
  if (isIdle) return { timeMs, reads: 0, writes: 0, failed: 0 };
  const second = timeMs / 1_000;
  const wave = (period: number) => Math.sin((second * 2 * Math.PI) / period);
  // The noise is deterministic, so two pages show the same data.
  const noise = (seed: number) => ((Math.sin(second * seed) * 43_758.5) % 1) ** 2;
  return {
    timeMs,
    reads: Math.round(6_200 + 1_100 * wave(610) + 500 * wave(97) + 600 * noise(1)),
    failed: 0,
    writes: Math.round(1_300 + 260 * wave(410) + 240 * noise(2)),
    readMsP99: 1.9 + 0.3 * wave(300) + 1.1 * noise(3),
    writeMsP99: 3.6 + 0.5 * wave(240) + 1.8 * noise(4),
  };
}
