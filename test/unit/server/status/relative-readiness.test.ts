import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { requestKinds } from '../../../../src/model/node-health.ts';
import {
  type PeerView,
  type ReadinessView,
  shouldServe,
  startupDelay,
} from '../../../../src/server/status/relative-readiness.ts';

const failing = (code: string, kinds: readonly string[]) => kinds.map((kind) => ({ kind, code }));
const noQuorum = failing('NOT_ENOUGH_REPLICAS', requestKinds);
const full = failing('DISK_FULL', ['put', 'cas', 'increment', 'ttl']);
const skewed = failing('CLOCK_SKEW', ['put', 'delete', 'cas', 'increment', 'ttl']);

/** A node that lacks a quorum for some keys, and one peer in the same state. */
function view(own: Partial<ReadinessView>, peer: Partial<PeerView> = {}): ReadinessView {
  return {
    cause: 'NOT_ENOUGH_REPLICAS',
    canReadAnyKey: true,
    failing: noQuorum,
    isRebuilding: false,
    uptimeMs: 0,
    peers: [{ node: 'b', link: 'live', servesReads: true, failing: noQuorum, ...peer }],
    ...own,
  };
}

describe('a node under relative readiness', () => {
  for (const [statement, isReady, own, peer] of [
    ['can serve the level, whatever its peers report', true, { cause: undefined }, { failing: [] }],
    ['is as degraded as its peers', true, {}, {}],
    ['is less degraded than its peers', true, { cause: 'DISK_FULL', failing: full }, {}],
    ['is more degraded than a peer', false, {}, { failing: full }],
    ['can read no key', false, { canReadAnyKey: false }, {}],
    ['has a fault of its own', false, { cause: 'REPLICA_FAILURE' }, {}],
    ['is behind only a dead peer', true, {}, { failing: [], link: 'down' }],
    ['is behind only a rebuilding peer', true, {}, { failing: [], servesReads: false }],
    ['is behind only a peer with a skewed clock', true, {}, { failing: skewed }],
    ['has a peer that reports no health', true, {}, { failing: undefined }],
  ] as const) {
    it(`is ${isReady ? 'ready' : 'unready'} if it ${statement}`, () => {
      assert.equal(shouldServe(view(own, peer)), isReady);
    });
  }

  it('starts at once if every peer is live', () => {
    assert.equal(startupDelay(view({})), undefined);
  });

  it('waits for a rebuild without a limit', () => {
    assert.match(startupDelay(view({ isRebuilding: true, uptimeMs: 1e9 })) ?? '', /rebuilding/);
  });

  for (const [link, limitMs] of [
    ['down', 10_000],
    ['unconfirmed', 120_000],
  ] as const) {
    it(`waits ${limitMs} ms for a peer that is ${link}`, () => {
      const delayAt = (uptimeMs: number) => startupDelay(view({ uptimeMs }, { link }));
      assert.equal(delayAt(limitMs - 1), 'waiting for a connection with b');
      assert.equal(delayAt(limitMs), undefined);
    });
  }
});
