import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { DataOrigin } from '../../../src/server/peers/codecs/frames.ts';
import {
  formerIds,
  judgeData,
  type KnownData,
  learnData,
  nextMark,
} from '../../../src/server/peers/data-history.ts';
import { dataOf } from './fake-streams.ts';

/** Another node: what it says to the data that a node comes with. It learns from what it accepts. */
class Peer {
  known: KnownData | undefined;

  hears(data: DataOrigin): string {
    const fault = judgeData(data, this.known);
    if (fault !== undefined) return fault;
    this.known = learnData(data, this.known);
    return 'welcome';
  }

  /** What it tells a node that is rebuilding, which keeps it. */
  tellFormer(data: DataOrigin): DataOrigin {
    const former = formerIds(data.id, this.known);
    return { ...data, replaced: [...new Set([...data.replaced, ...former])] };
  }
}

/** The data after some more marks. */
function marked(data: DataOrigin, times: number, chance = 1n): DataOrigin {
  const marks = [...data.marks];
  for (let count = 0; count < times; count++) marks.push(nextMark(marks.at(-1) ?? 0n, chance));
  return { ...data, marks: marks.slice(-64) };
}

const first = dataOf('first');

describe('the data of a node, to its peers,', () => {
  it('is known by its id', () => {
    const peer = new Peer();
    assert.equal(peer.hears(first), 'welcome');
    assert.equal(peer.hears(first), 'welcome');
    assert.equal(peer.hears(dataOf('second')), 'other');
    assert.equal(peer.hears(dataOf('')), 'in-memory');
    assert.equal(peer.hears(first), 'welcome', 'a refusal has taught it nothing');
  });

  it('may always have been in memory, and then have got a directory', () => {
    const peer = new Peer();
    assert.equal(peer.hears(dataOf('')), 'welcome');
    assert.equal(peer.hears(dataOf('')), 'welcome');
    assert.equal(peer.hears(first), 'welcome');
  });

  it('is replaced while it is rebuilt, by no other data, and never comes back', () => {
    const peer = new Peer();
    peer.hears(first);
    const second = dataOf('second', { isRebuilding: true });
    assert.equal(peer.hears(second), 'welcome');
    assert.equal(peer.hears(first), 'replaced');
    const third = dataOf('third', { isRebuilding: true });
    assert.equal(peer.hears(third), 'welcome');
    assert.equal(peer.hears(second), 'replaced', 'it may not go on with its own rebuild');
    assert.equal(peer.hears(dataOf('fourth')), 'other');
  });

  it('shows what it has replaced to a peer that was away, however often that happened', () => {
    const [present, away] = [new Peer(), new Peer()];
    present.hears(first);
    away.hears(first);
    let data = first;
    for (const id of ['second', 'third']) {
      data = dataOf(id, { isRebuilding: true });
      data = { ...present.tellFormer(data) };
      assert.equal(present.hears(data), 'welcome');
    }
    const rebuilt = { ...data, isRebuilding: false };
    assert.equal(away.hears(rebuilt), 'welcome');
    assert.equal(away.hears(first), 'replaced');
    assert.equal(away.hears(dataOf('second')), 'replaced');
  });

  it('is an old copy when it lacks the latest mark, whatever numbers it has reached since', () => {
    const peer = new Peer();
    const then = marked(first, 5);
    const now = marked(then, 3);
    assert.equal(peer.hears(now), 'welcome');
    assert.equal(peer.hears(then), 'old-copy');
    for (const times of [1, 3, 60]) {
      assert.equal(peer.hears(marked(then, times, 2n)), 'old-copy', `started ${times} times`);
    }
    assert.equal(peer.hears(first), 'old-copy');
    assert.equal(peer.hears(marked(now, 1)), 'welcome');
  });

  it('is welcome to a peer that was away for more marks than are kept', () => {
    const peer = new Peer();
    const then = marked(first, 5);
    peer.hears(then);
    assert.equal(peer.hears(marked(then, 63)), 'welcome');
    assert.equal(peer.hears(marked(then, 200)), 'welcome');
  });
});
