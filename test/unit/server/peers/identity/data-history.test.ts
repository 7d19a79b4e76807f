import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { DataOrigin } from '../../../../../src/server/peers/codecs/frames.ts';
import {
  formerIds,
  type KnownData,
  learnData,
  nextMark,
  validatePeerData,
} from '../../../../../src/server/peers/identity/data-history.ts';
import { dataOf } from '../fake-streams.ts';

/** A peer that checks a node's data and remembers the data that it accepts. */
class Peer {
  known: KnownData | undefined;

  hears(data: DataOrigin): string {
    const fault = validatePeerData(data, this.known);
    if (fault !== undefined) return fault;
    this.known = learnData(data, this.known);
    return 'welcome';
  }

  /** The former data IDs that this peer sends to a rebuilding node. */
  tellFormer(data: DataOrigin): DataOrigin {
    const former = formerIds(data.id, this.known);
    return { ...data, replaced: [...new Set([...data.replaced, ...former])] };
  }
}

/** The same data with additional marks. */
function marked(data: DataOrigin, times: number, chance = 1n): DataOrigin {
  const marks = [...data.marks];
  for (let count = 0; count < times; count++) marks.push(nextMark(marks.at(-1) ?? 0n, chance));
  return { ...data, marks: marks.slice(-64) };
}

const first = dataOf('first');

describe('the data of a peer', () => {
  it('is identified by its ID', () => {
    const peer = new Peer();
    assert.equal(peer.hears(first), 'welcome');
    assert.equal(peer.hears(first), 'welcome');
    assert.equal(peer.hears(dataOf('second')), 'other');
    assert.equal(peer.hears(dataOf('')), 'in-memory');
    assert.equal(peer.hears(first), 'welcome', 'a refusal has taught it nothing');
  });

  it('may move from memory to a data directory', () => {
    const peer = new Peer();
    assert.equal(peer.hears(dataOf('')), 'welcome');
    assert.equal(peer.hears(dataOf('')), 'welcome');
    assert.equal(peer.hears(first), 'welcome');
  });

  it('can be replaced only by a rebuild, and is refused afterwards', () => {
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

  it('is accepted by a peer that missed several rebuilds', () => {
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

  it('is stale without the latest mark, whatever its sequence number', () => {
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

  it('is accepted by a peer whose last known mark has aged out', () => {
    const peer = new Peer();
    const then = marked(first, 5);
    peer.hears(then);
    assert.equal(peer.hears(marked(then, 63)), 'welcome');
    assert.equal(peer.hears(marked(then, 200)), 'welcome');
  });
});
