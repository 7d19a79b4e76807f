import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  protocolVersion,
  refuseData,
  refuseOldRelease,
  refuseUnconfirmed,
  refuseUnrestored,
  validateHello,
} from '../../../../../src/server/peers/identity/handshake.ts';
import { dataOf, helloOf } from '../fake-streams.ts';

const own = helloOf('a', { clusterId: '11111111aaaa' });

function judge(change: Parameters<typeof helloOf>[1], by = own) {
  return validateHello(helloOf('b', { clusterId: by.clusterId, ...change }), by, ['a', 'b', 'c']);
}

describe('validateHello', () => {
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
    it(`refuses a mismatch of ${reason} and names both sides`, () => {
      const refusal = judge(change);
      assert.equal(refusal?.reason, reason);
      for (const name of ['a', ...named]) assert.ok(refusal?.message.includes(name), name);
    });
  }

  it('tells a removed node that its data was handed off', () => {
    const refusal = judge({ node: 'z' });
    assert.equal(refusal?.reason, 'unknown-node');
    assert.match(refusal.message, /^z has left the cluster, and a and its peers have taken over/);
  });

  it('blames the replicas file for an unknown node only until the cluster is founded', () => {
    const unknown = { node: 'z', clusterId: '' };
    assert.match(judge(unknown)?.message ?? '', /start it with --join/);
    assert.match(judge(unknown, { ...own, clusterId: '' })?.message ?? '', /same replicas file/);
  });

  it('neither advises a rebuild nor prints full IDs on a cluster ID mismatch', () => {
    const { message = '' } = judge({ clusterId: '22222222bbbb' }) ?? {};
    assert.match(message, /do not rebuild it/);
    assert.doesNotMatch(message, /--rebuild|aaaa|bbbb/);
  });

  it('accepts a peer when either side has no cluster ID yet', () => {
    assert.equal(judge({ clusterId: '' }), undefined);
    assert.equal(judge({ clusterId: '2' }, { ...own, clusterId: '' }), undefined);
  });

  it('requires equal epochs of restored nodes, but not of cluster members', () => {
    assert.equal(judge({ epoch: 9 }), undefined);
    const refusal = judge({ epoch: 9, clusterId: '' }, { ...own, clusterId: '' });
    assert.match(refusal?.message ?? '', /a was restored with epoch 1 of the ring, .* epoch 9/);
  });

  it('temporarily refuses a node that joined in a newer ring', () => {
    const refusal = judge({ node: 'z', epoch: 2 });
    assert.equal(refusal?.reason, 'unconfirmed');
    assert.match(refusal.message, /a does not know yet that z has joined/);
  });

  it('refuses a peer with its own name and recognizes a connection to itself', () => {
    const other = judge({ node: 'a', incarnation: 2n });
    assert.deepEqual(
      [other?.reason, judge({ node: 'a' })?.reason],
      Array(2).fill('duplicate-node'),
    );
    assert.match(other?.message ?? '', /another process also runs as a/);
    assert.match(judge({ node: 'a' })?.message ?? '', /a connected to itself/);
    assert.equal(judge({ node: 'a' })?.addressFault, 'wrong-node');
    assert.equal(other?.addressFault, undefined);
  });

  it('reports the root cause when several fields differ', () => {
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
      assert.match(message, /^replica1 (started without|has) .*data directory/);
      for (const part of ['replica0', '--rebuild']) {
        assert.ok(message.includes(part), message);
      }
    }
  });
});

describe('a restored node without a cluster ID', () => {
  const own = helloOf('a', { clusterId: '', isRestored: true, versionBaseline: 1n });

  it('refuses a peer that was started on an empty directory without a flag', () => {
    for (const clusterId of ['', 'from ZooKeeper']) {
      const refusal = refuseUnrestored(helloOf('b', { clusterId, versionBaseline: 1n }), own);
      assert.match(refusal?.message ?? '', /but b does not: .* --restore/);
    }
  });

  it('refuses a peer that still runs from an earlier restore', () => {
    const peer = helloOf('b', { clusterId: 'old', isRestored: true, versionBaseline: 1n });
    assert.equal(refuseUnrestored(peer, own, ['former data'])?.reason, 'ring');
  });

  it('refuses a peer that is rebuilding in the old cluster', () => {
    const data = dataOf('1-b', { isRebuilding: true });
    const peer = helloOf('b', { clusterId: 'old', data, versionBaseline: 1n });
    assert.equal(refuseUnrestored(peer, own)?.reason, 'ring');
  });

  it('accepts restored and rebuilding peers', () => {
    const rebuilding = dataOf('1-b', { isRebuilding: true });
    for (const peer of [
      { isRestored: true, versionBaseline: 2n },
      { data: rebuilding, clusterId: '', versionBaseline: 0n },
    ] as const) {
      assert.equal(refuseUnrestored(helloOf('b', peer), own), undefined);
    }
  });
});

it('advises upgrading or removing an old node that holds no token', () => {
  const old = helloOf('b', { release: { version: '0.7.0', capabilities: [] } });
  const { message = '' } = refuseOldRelease(old, helloOf('a'), false) ?? {};
  assert.match(message, /upgrade b and start it again, or .* ring leave b --without b$/);
});

it('a refusal stays short while two nodes keep quoting each other', () => {
  let problem = 'the handshake timed out';
  for (let attempt = 0; attempt < 100; attempt++)
    problem = refuseUnconfirmed('a', 'b', { address: '10.0.0.1:9190', problem }).message;
  assert.ok(problem.length < 1_000);
  assert.match(problem, /^b cannot reach a .* docs\/operate\/networking.md$/);
});
