import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { backlogSummary } from '../../../src/cli/commands/status-command.ts';
import { describedNode } from '../../support/cluster/described-cluster.ts';

const atMs = Date.UTC(2026, 0, 2, 3, 4, 5);
const whole = describedNode({ name: 'replica0' });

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
