import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MemberList } from '../../../../src/server/membership/member-list.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';

const names = ['a', 'b', 'c', 'd'];
const member = (node: string, czxid: bigint) => ({ node, czxid, incarnation: czxid });
const all = names.map((node, index) => member(node, BigInt(index + 1)));

function filled(): MemberList {
  const list = new MemberList({ current: ringOf(...names) });
  list.update(all);
  return list;
}

describe('a member list', () => {
  it('reports each new member once', () => {
    const list = new MemberList({ current: ringOf(...names) });
    assert.deepEqual(list.update(all).recovered, all);
    assert.deepEqual(list.update(all), { recovered: [], gone: [], alarm: undefined });
  });

  it('detects a registration that was recreated between two reads', () => {
    const list = filled();
    const again = all.map((one) => (one.node === 'b' ? { ...one, czxid: 9n } : one));
    assert.deepEqual(
      list.update(again).recovered.map(({ node }) => node),
      ['b'],
    );
  });

  it('detects a restart although ZooKeeper has reused the czxid after losing its data', () => {
    const restarted = { ...member('a', 1n), incarnation: 9n };
    assert.deepEqual(filled().update([restarted, ...all.slice(1)]).recovered, [restarted]);
  });

  it('reports departed and recovered members', () => {
    const list = filled();
    assert.deepEqual(list.update(all.slice(1)).gone, ['a']);
    assert.deepEqual(list.update([...all.slice(1), member('a', 7n)]).recovered, [member('a', 7n)]);
  });

  it('ignores a list that is empty or has lost most members at once', () => {
    const list = filled();
    assert.equal(list.update([]).alarm, 'empty');
    assert.equal(list.update(all.slice(0, 1)).alarm, 'shrunk');
    assert.equal(list.members.size, 4, 'the last list stands');
    assert.equal(list.update(all.slice(0, 2)).alarm, undefined, 'half may be gone');
  });

  it('accepts the absence of nodes that have left the ring', () => {
    const ring = { current: ringOf(...names) };
    const list = new MemberList(ring);
    list.update(all);
    ring.current = ringOf('a', 'e');
    assert.deepEqual(list.update([member('a', 1n), member('e', 5n)]).recovered, [member('e', 5n)]);
  });

  it('treats a list of only unknown names as empty', () => {
    const list = filled();
    assert.equal(list.update([member('x', 1n), member('y', 2n)]).alarm, 'empty');
  });

  it('accepts an empty list when no members are known', () => {
    assert.equal(new MemberList({ current: ringOf(...names) }).update([]).alarm, undefined);
  });

  it('ignores names that are not in the ring', () => {
    const list = new MemberList({ current: ringOf(...names) });
    list.update([...all, member('stranger', 5n)]);
    assert.equal(list.members.has('stranger'), false);
  });
});
