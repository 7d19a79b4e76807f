import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type ChangeProgress,
  changeObstacle,
  changeSummary,
} from '../../../../src/server/status/change-summary.ts';
import { describedNode } from '../../../support/cluster/described-cluster.ts';

const leaving: ChangeProgress = {
  command: 'leave replica3',
  tokensLeft: 64,
  tokensTotal: 192,
  isPaused: false,
  isAborted: false,
  leaver: 'replica3',
  waitsFor: [],
  dispensable: [],
};

describe('the summary of a ring change', () => {
  it('reports progress', () => {
    const say = (change: Partial<ChangeProgress>) => changeSummary({ ...leaving, ...change });
    assert.equal(say({}), 'leave replica3: 128 of 192 tokens have moved');
    assert.match(say({ tokensLeft: 0 }), /: all tokens have moved, replica3 is handing off/);
    assert.match(say({ isAborted: true, tokensTotal: 0 }), /^aborting leave replica3: 64 tokens/);
  });

  it('does not advise rebuilding a node that is joining', () => {
    const nodes = [describedNode({ name: 'replica4', liveness: 'unknown' })];
    assert.equal(
      changeObstacle({ ...leaving, waitsFor: ['replica4'] }, { nodes, tokenRanges: [] }),
      'waiting for replica4 to connect',
    );
  });

  it('reports what blocks the change and how to resolve it', () => {
    const say = (change: Partial<ChangeProgress>) =>
      changeObstacle({ ...leaving, ...change }, { nodes: [], tokenRanges: [] });
    assert.equal(say({}), undefined);
    assert.match(say({ isPaused: true }) ?? '', /quorate ring resume$/);
    const waitsFor = ['replica2'];
    assert.match(
      say({ waitsFor }) ?? '',
      /until replica2 can be reached again; .* --rebuild --join /,
    );
    assert.match(say({ waitsFor, dispensable: waitsFor }) ?? '', /resume --without replica2$/);
  });
});
