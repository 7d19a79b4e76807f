import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { backlogSummary, printStatus } from '../../../../src/cli/commands/status-command.ts';
import { describedCluster, describedNode } from '../../../support/cluster/described-cluster.ts';

const atMs = Date.UTC(2026, 0, 2, 3, 4, 5);
const whole = describedNode({ name: 'replica0' });

describe('the status report', () => {
  const cluster = describedCluster({
    node: 'replica0',
    nodes: [
      {
        ...whole,
        registered: true,
        version: '1.2.3',
        health: { failing: [], uptimeMs: 0, versionLeadMs: 0, disk: undefined },
      },
    ],
    tokenRanges: [{ first: 0, last: 255, preferenceList: ['replica0'], next: [] }],
    replicationFactor: 1,
    membership: 'zookeeper',
    membershipState: 'connected',
    leader: 'replica0',
    warnings: ['anyone can connect'],
    warningKinds: ['open-access'],
  });
  /** The lines on stderr, with a placeholder for each write to stdout. */
  const report = (format: 'table' | 'json' | 'raw', described = cluster) => {
    const lines: string[] = [];
    const say = (line: string) => void lines.push(line);
    printStatus({ say, print: () => say('(stdout)') }, format, described);
    return lines;
  };

  it('sets the verdict and warnings apart, and aligns the facts', () => {
    assert.deepEqual(report('table').map(stripVTControlCharacters), [
      'All is well: one node holds the only copy',
      'warning: anyone can connect',
      '',
      '(stdout)',
      '',
      'cluster:     quorate',
      'version:     1.2.3 on all nodes',
      'ring:        epoch 1, byte-ordered partitioner, replication factor 1',
      'membership:  ZooKeeper connected, 1 of 1 registered; startup leader replica0, standby none',
      'copies:      no known repair backlog',
      'seen by:     replica0 (node 1 of 1), ready',
      'repair mode: BOTH',
      'storage:     memory, 0 entries on this node',
      'clock:       agrees with the other nodes',
    ]);
  });

  it('omits the registrations while ZooKeeper is unreachable', () => {
    const lines = report('table', { ...cluster, membershipState: 'lost' });
    assert.ok(lines.map(stripVTControlCharacters).includes('membership:  ZooKeeper lost'));
  });

  it('adds nothing to the formats for scripts', () => {
    assert.deepEqual([report('json'), report('raw')], [['(stdout)'], ['(stdout)']]);
  });
});

describe('the repair backlog summary', () => {
  it('reports the largest backlog and the oldest missed write', () => {
    const nodes = [
      whole,
      describedNode({ name: 'replica1', mayLack: 3, mayLackSinceMs: atMs }),
      describedNode({ name: 'replica2', mayLack: 1_250_000, mayLackSinceMs: atMs + 5_000 }),
    ];
    assert.equal(
      backlogSummary({ nodes, mode: 'BOTH', lastComparisonTimeMs: atMs }),
      'copies: replica2 may be missing up to 1,250,000 keys, since 2026-01-02T03:04:05.000Z',
    );
  });

  it('reports the last anti-entropy pass if there is no backlog', () => {
    assert.equal(
      backlogSummary({ nodes: [whole], mode: 'BOTH', lastComparisonTimeMs: atMs }),
      'copies: no known repair backlog; all keys were last compared at 2026-01-02T03:04:05.000Z',
    );
    assert.equal(
      backlogSummary({ nodes: [whole], mode: 'BOTH', lastComparisonTimeMs: undefined }),
      'copies: no known repair backlog',
    );
  });

  for (const mode of ['READ-REPAIR', 'NONE']) {
    it(`does not claim to know the backlog in mode ${mode}`, () => {
      const unknown = `copies: unknown, because mode ${mode} does not track missed writes`;
      assert.equal(
        backlogSummary({ nodes: [whole], mode, lastComparisonTimeMs: atMs }),
        `${unknown}; all keys were last compared at 2026-01-02T03:04:05.000Z`,
      );
      const nodes = [describedNode({ name: 'replica1', mayLack: 3, mayLackSinceMs: atMs })];
      assert.ok(backlogSummary({ nodes, mode, lastComparisonTimeMs: atMs }).startsWith(unknown));
    });
  }
});
