import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../src/model/ring.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import type {
  ObservedCluster,
  ObservedNode,
} from '../../../../src/server/status/observed-cluster.ts';

type Changes = Readonly<Record<string, Partial<ObservedNode>>>;

/** The view from replica0 of a cluster that is healthy except for the given changes. */
function seen(
  changes: Changes = {},
  more: Partial<ObservedCluster> & { readonly count?: number; readonly copies?: number } = {},
): ObservedCluster {
  const { count = 4, copies = 3, ...rest } = more;
  const names = Array.from({ length: count }, (_, index) => `replica${index}`);
  const ring = new Ring({
    epoch: 1,
    partitioner: hashPartitioner,
    replicationFactor: copies,
    owners: evenOwners(names),
  });
  const nodes = names.map((name) => ({ ...well, name, ...changes[name] }));
  return {
    node: 'replica0',
    status: 'ready',
    clock: 'agrees',
    partitioner: 'hash',
    rebuild: undefined,
    damagedKeys: 0,
    tokenRanges: ring.heldRanges(),
    nodes,
    ...rest,
  };
}

const well = {
  liveness: 'up',
  servesReads: true,
  takesWrites: true,
  missedWrites: 0,
  dirtyTokens: 0,
  clockAheadMs: 1,
} as const;
const down = { liveness: 'down', servesReads: false, takesWrites: false } as const;
const rebuilding = { servesReads: false } as const;
const full = { takesWrites: false } as const;

const cases: readonly (readonly [ObservedCluster, tone: string, summary: string])[] = [
  [seen(), 'good', 'All is well · any one node may fail'],
  [seen({}, { copies: 5, count: 7 }), 'good', 'All is well · any 2 nodes may fail'],
  [seen({}, { copies: 2 }), 'good', 'All is well · QUORUM needs every node'],
  [seen({}, { count: 1 }), 'good', 'All is well · one node holds the only copy'],

  [
    seen(
      { replica2: down, replica3: down },
      {
        tokenRanges: [
          {
            first: 0,
            last: 255,
            preferenceList: ['replica0', 'replica1', 'replica2'],
            next: ['replica1', 'replica2', 'replica3'],
          },
        ],
      },
    ),
    'bad',
    'replica2 and replica3 are down · QUORUM reads and writes are unavailable for all keys',
  ],
  [
    seen({ replica2: down }),
    'warning',
    'replica2 is down · QUORUM reads and writes are still available',
  ],
  [
    seen({ replica2: { ...down, missedWrites: 9 }, replica1: { missedWrites: 3 } }),
    'warning',
    'replica2 is down · QUORUM reads and writes are still available',
  ],
  [
    seen({ replica1: down, replica2: down }),
    'bad',
    'replica1 and replica2 are down · QUORUM reads and writes are unavailable for half of the keys',
  ],
  [
    seen({ replica1: down, replica2: down }, { partitioner: 'byte-ordered' }),
    'bad',
    'replica1 and replica2 are down · QUORUM reads and writes are unavailable for the keys of tokens 0–127',
  ],
  [
    seen({ replica1: down, replica2: down }, { copies: 5, count: 7 }),
    'warning',
    'replica1 and replica2 are down · QUORUM reads and writes are still available',
  ],
  [
    seen({ replica2: down }, { copies: 1 }),
    'bad',
    'replica2 is down · QUORUM reads and writes are unavailable for a quarter of the keys',
  ],
  [
    seen({ replica1: down }, { count: 20, copies: 2 }),
    'bad',
    'replica1 is down · QUORUM reads and writes are unavailable for 10 % of the keys',
  ],
  [
    seen({ replica1: down, replica2: down, replica3: down }),
    'bad',
    'replica0 cannot reach any other node · QUORUM reads and writes are unavailable for all keys',
  ],
  [
    seen({ replica1: down, replica2: down, replica3: down, replica4: down }, { count: 20 }),
    'bad',
    '4 nodes are down · QUORUM reads and writes are unavailable for a fifth of the keys',
  ],

  // It has been added a moment ago, and holds nothing yet.
  [
    seen({}, { nodes: [...seen().nodes, { ...well, name: 'replica4', liveness: 'unknown' }] }),
    'good',
    'All is well · any one node may fail',
  ],

  [
    seen({ replica2: { missedWrites: 1_284 } }),
    'healing',
    'replica2 is catching up · 1,284 missed writes to replay',
  ],
  [
    seen({ replica2: { missedWrites: 1 } }),
    'healing',
    'replica2 is catching up · 1 missed write to replay',
  ],
  [
    seen({ replica0: { dirtyTokens: 3 }, replica2: { dirtyTokens: 9 } }),
    'healing',
    'replica0 and replica2 are catching up · 12 tokens being compared with the other nodes',
  ],
  [
    seen({}, { damagedKeys: 2 }),
    'healing',
    'replica0 found 2 corrupt keys · repairing from the other replicas',
  ],

  [
    seen({ replica1: full }),
    'warning',
    'replica1 has a full disk · QUORUM reads and writes are still available',
  ],
  [
    seen({ replica0: full, replica1: full }),
    'bad',
    'replica0 and replica1 have full disks · QUORUM writes are unavailable for half of the keys',
  ],
  [
    seen({ replica1: down, replica2: full }),
    'bad',
    'replica1 is down, replica2 has a full disk · QUORUM writes are unavailable for half of the keys',
  ],
  [
    seen({ replica2: rebuilding }),
    'healing',
    'replica2 is rebuilding · QUORUM reads and writes are still available',
  ],
  [
    seen({ replica0: rebuilding }, { rebuild: { sources: 3, sourcesDone: 1, keysCopied: 12_345 } }),
    'healing',
    'replica0 is rebuilding · 12,345 keys copied, 1 of 3 nodes done',
  ],
  [
    seen(
      { replica0: rebuilding, replica1: down },
      { rebuild: { sources: 3, sourcesDone: 1, keysCopied: 12_345 } },
    ),
    'bad',
    'replica1 is down, replica0 is rebuilding · QUORUM reads and writes are unavailable for half of the keys',
  ],

  [
    seen({ replica2: { liveness: 'unknown' } }, { status: 'initializing' }),
    'warning',
    'replica0 is starting · it is waiting for replica2',
  ],
  [
    seen(
      { replica1: { liveness: 'unknown' }, replica3: { liveness: 'down' } },
      { status: 'initializing' },
    ),
    'warning',
    'replica0 is starting · it is waiting for replica3',
  ],
  [
    seen({}, { status: 'initializing' }),
    'healing',
    'replica0 is starting · it will accept requests shortly',
  ],
  [
    seen({ replica1: down, replica2: down }, { status: 'draining' }),
    'warning',
    'replica0 is stopping · it no longer accepts requests',
  ],

  [
    seen(
      {
        replica1: { clockAheadMs: -3_200 },
        replica2: { clockAheadMs: -3_210 },
        replica3: { clockAheadMs: -3_190 },
      },
      { clock: 'apart' },
    ),
    'warning',
    'The clock of replica0 is 3.2 s ahead · it rejects writes until its clock is corrected',
  ],
  [
    seen({ replica1: { clockAheadMs: -7_200_000 }, replica2: down }),
    'warning',
    'The clock of replica1 is 2 h behind · it rejects writes until its clock is corrected',
  ],
];

const withoutMajority = (step: string) =>
  `No majority of intact replicas is reachable, so a new rebuild or a ring change cannot help now. ${step} If the missing data is lost for good, run quorate salvage FILE -s with the addresses of all survivors, and import the file into a new cluster: see "If most disks are lost" in docs/operate/backup.md. A salvage changes nothing, so you can run it now for a second copy.`;

describe('the health summary', () => {
  for (const [cluster, tone, summary] of cases) {
    it(`says "${summary}"`, () => {
      const headline = summarizeHealth(cluster);
      assert.equal(`${headline.state} · ${headline.effect}`, summary);
      assert.equal(headline.tone, tone);
    });
  }

  const advices: readonly (readonly [ObservedCluster, string | undefined])[] = [
    [seen(), undefined],
    [seen({ replica2: { missedWrites: 9 } }), undefined],
    [
      seen({ replica2: down }),
      'Start it again or fix its network; if its disk is lost, start it with --rebuild --join HOST:PORT, naming a running node. Until then, another node failure may cause an outage.',
    ],
    [
      seen({ replica2: down }, { copies: 5, count: 7 }),
      'Start it again or fix its network; if its disk is lost, start it with --rebuild --join HOST:PORT, naming a running node.',
    ],
    // Rebuilding two nodes at once can lose data that only they held.
    [
      seen({ replica1: down, replica2: down }),
      withoutMajority('Start replica1 and replica2 again with their data, or fix their network.'),
    ],
    [
      seen({ replica1: down, replica2: down, replica3: down }),
      withoutMajority(
        'Check whether the other nodes are running; if so, fix the network of replica0; if not, read their logs and start them with their data.',
      ),
    ],
    [
      seen({ replica1: full }),
      'Free some space for replica1. Until then, another node failure may cause an outage.',
    ],
  ];
  it('advises an export instead of a rebuild if too few replicas have their files', () => {
    const replica0 = { ...full, health: { failing: [], storageProblem: 'replaced' as const } };
    const two = { replica0, replica1: replica0 };
    const three = { ...two, replica2: replica0 };
    for (const [cluster, names] of [
      [seen({ replica0 }, { count: 1 }), 'replica0'],
      [seen({ replica0 }, { copies: 1 }), 'replica0'],
      [seen({ replica0, replica1: down }), 'replica0'],
      [seen({ replica0, replica1: rebuilding }), 'replica0'],
      [seen(two), 'replica0 and replica1'],
      [seen(three, { count: 3 }), 'replica0, replica1 and replica2'],
      [seen({ ...three, replica3: replica0 }), 'replica0, replica1, replica2 and replica3'],
    ] as const) {
      const { advice = '' } = summarizeHealth(cluster);
      assert.equal(advice.split(':')[0], `Do not stop ${names}`);
      assert.match(advice, / quorate export FILE now; .* quorate salvage/);
      assert.doesNotMatch(advice, /--rebuild/);
    }
    for (const cluster of [
      seen({ replica0 }),
      seen({ replica0 }, { copies: 2 }),
      seen(two, { count: 5, copies: 5 }),
    ]) {
      assert.match(summarizeHealth(cluster).advice ?? '', /^Restore the data files .* --rebuild/);
    }
  });

  for (const [cluster, advice] of advices) {
    it(`advises: ${advice ?? 'nothing'}`, () =>
      assert.equal(summarizeHealth(cluster).advice, advice));
  }
});
