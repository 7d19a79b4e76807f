import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { judgeHello, protocolVersion, refuseData } from '../../../src/server/peers/handshake.ts';
import { dataOf, helloOf } from './fake-streams.ts';

const own = helloOf('a', { clusterId: '11111111aaaa' });

function judge(change: Parameters<typeof helloOf>[1], by = own) {
  return judgeHello(helloOf('b', { clusterId: by.clusterId, ...change }), by, ['a', 'b', 'c']);
}

describe('judgeHello', () => {
  it('accepts a node of the same cluster and ring', () => {
    assert.equal(judge({}), undefined);
    assert.equal(judge({ incarnation: 99n, clockMs: 12_345, data: dataOf('other') }), undefined);
  });

  for (const [reason, change, named] of [
    ['protocol-version', { protocolVersion: 1 }, ['6', '1']],
    ['cluster-name', { clusterName: 'other' }, ['"test"', '"other"']],
    ['cluster-id', { clusterId: '22222222bbbb' }, ['"test"', '11111111', '22222222']],
    ['unknown-node', { node: 'z', clusterId: '' }, ['"z"']],
    ['ring', { ringOrigin: 'circle' }, ['ring', 'circle']],
  ] as const) {
    it(`refuses another ${reason} and names both sides`, () => {
      const refusal = judge(change);
      assert.equal(refusal?.reason, reason);
      for (const name of ['a', ...named]) assert.ok(refusal?.message.includes(name), name);
    });
  }

  it('tells a node that has left the ring that nobody needs it any more', () => {
    const refusal = judge({ node: 'z' });
    assert.equal(refusal?.reason, 'unknown-node');
    assert.match(refusal.message, /^z has left the cluster, and a and the others have all that/);
  });

  it('never advises to rebuild a node that has met another cluster, nor prints a whole id', () => {
    const { message = '' } = judge({ clusterId: '22222222bbbb' }) ?? {};
    assert.match(message, /do not rebuild it/);
    assert.doesNotMatch(message, /--rebuild|aaaa|bbbb/);
  });

  it('accepts a node that is in no cluster yet, and any while it is in none itself', () => {
    assert.equal(judge({ clusterId: '' }), undefined);
    assert.equal(judge({ clusterId: '2' }, { ...own, clusterId: '' }), undefined);
  });

  it('refuses snapshots of two rings, and minds no epoch among nodes of a cluster', () => {
    assert.equal(judge({ epoch: 9 }), undefined);
    const refusal = judge({ epoch: 9, clusterId: '' }, { ...own, clusterId: '' });
    assert.match(refusal?.message ?? '', /a was restored with epoch 1 of the ring, .* epoch 9/);
  });

  it('asks a node to wait that has joined a newer ring than its own', () => {
    const refusal = judge({ node: 'z', epoch: 2 });
    assert.equal(refusal?.reason, 'unconfirmed');
    assert.match(refusal.message, /a has not heard yet that z has joined/);
  });

  it('refuses who uses its own name, and says so when that is the node itself', () => {
    const other = judge({ node: 'a', incarnation: 2n });
    assert.deepEqual(
      [other?.reason, judge({ node: 'a' })?.reason],
      Array(2).fill('duplicate-node'),
    );
    assert.match(other?.message ?? '', /another process also runs as a/);
    assert.match(judge({ node: 'a' })?.message ?? '', /a has called itself/);
  });

  it('names the difference that explains the others', () => {
    const change = { protocolVersion: 1, clusterName: 'other', node: 'z', ringOrigin: 'circle' };
    assert.equal(judge(change)?.reason, 'protocol-version');
    assert.equal(judge({ ...change, protocolVersion })?.reason, 'cluster-name');
  });
});

describe('refuseData', () => {
  it('names both nodes and the next step, for each fault', () => {
    for (const fault of ['in-memory', 'other', 'replaced', 'old-copy'] as const) {
      const { reason, message } = refuseData('replica1', 'replica0', fault);
      assert.equal(reason, 'data');
      for (const part of ['replica1 comes with', 'replica0', '--rebuild']) {
        assert.ok(message.includes(part), message);
      }
    }
  });
});
