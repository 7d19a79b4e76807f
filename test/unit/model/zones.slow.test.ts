import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseReplicas } from '../../../src/config/replicas-file.ts';
import type { Ring } from '../../../src/model/ring.ts';
import { ringOfOrigin } from '../../../src/model/ring-origin.ts';
import { parseZones } from '../../../src/model/zones.ts';
import { nodeRing } from '../../../src/server/node/node-ring.ts';
import {
  abortChange,
  advanceChange,
  beginChange,
  endChange,
  isRollback,
} from '../../../src/server/ring/ring-change.ts';
import { withNode } from '../../../src/server/ring/ring-nodes.ts';
import {
  planBalance,
  planJoin,
  planLeave,
  planMove,
  planReplace,
  type RingPlan,
} from '../../../src/server/ring/ring-plan.ts';
import { formatRing, parseRing } from '../../../src/server/ring/ring-text.ts';
import { planZones, zoneWarning } from '../../../src/server/ring/zone-plan.ts';

/** Nodes n0, n1, ... with one letter each for the zone, or `-` for none. */
function ringIn(layout: string, replicationFactor = 3): Ring {
  const lines = [...layout].map(
    (zone, index) => `n${index} h${index} 1 ${zone === '-' ? '' : `zone=${zone}`}`,
  );
  return nodeRing({ replicas: parseReplicas(lines.join('\n'), 'replicas.txt'), replicationFactor });
}

function begin(ring: Ring, plan: RingPlan): Ring {
  return beginChange(ring, { ...plan, isPaused: false, without: [] });
}

function finish(ring: Ring): Ring {
  return ring.change ? finish(advanceChange(ring, 256, () => true) ?? endChange(ring)) : ring;
}

function add(ring: Ring, name: string, zone: string): Ring {
  return withNode(ring, { name, host: name, port: 1, zone });
}

function heldBy(ring: Ring): readonly number[] {
  return ring.nodes.map((node) => ring.tokensHeld(node).tokens().length);
}

/** Asserts that each token is in as many zones as possible, and returns that number. */
function checkSpread(ring: Ring): number {
  const count = (nodes: readonly string[]): number =>
    new Set(nodes.map((node) => ring.zones.get(node))).size;
  const expected = Math.min(3, count(ring.owners));
  for (const { preferenceList } of ring.heldRanges()) {
    assert.equal(new Set(preferenceList).size, ring.replicas);
    assert.equal(count(preferenceList), expected, ring.digest());
  }
  return expected;
}

function applyChecked(ring: Ring, plan: RingPlan): Ring {
  const after = finish(begin(ring, plan));
  assert.equal(zoneWarning(ring, plan) === undefined, checkSpread(after) === 3);
  return after;
}

describe('zone-aware placement', () => {
  it('uses distinct zones, or warns, for every join order from three to six nodes', () => {
    const grow = (ring: Ring, layout: string): readonly string[] => {
      checkSpread(ringIn(layout));
      if ([...layout].sort().join('') === 'aabbcc') {
        for (const held of [ring, ringIn(layout)].flatMap(heldBy)) assert.equal(held, 128, layout);
      }
      if (layout.length === 6) return [layout];
      return [...'abc'].flatMap((zone) => {
        const name = `n${layout.length}`;
        const larger = add(ring, name, zone);
        return grow(applyChecked(larger, planJoin(larger, name)), layout + zone);
      });
    };
    const extend = (layout: string): readonly string[] => [...'abc'].map((zone) => layout + zone);
    const founders = extend('').flatMap(extend).flatMap(extend);
    assert.equal(founders.flatMap((layout) => grow(ringIn(layout), layout)).length, 3 ** 6);
  });

  it('holds through leave, replace, move and balance', () => {
    const loads = Array.from({ length: 256 }, (_, token) => ({
      keys: 100,
      bytes: 100,
      calls: token < 40 ? 1_000 : 1,
    }));
    for (const ring of ['abca', 'aabbcc', 'abcdab'].map((layout) => ringIn(layout))) {
      const larger = add(ring, 'new', 'b');
      for (const node of ring.nodes) {
        assert.equal(applyChecked(ring, planLeave(ring, node)).zones.has(node), false);
        applyChecked(larger, planReplace(larger, node, 'new'));
      }
      const moved = applyChecked(ring, planMove(ring, { first: 100, last: 120, node: 'n0' }));
      applyChecked(moved, planBalance(moved, []));
      applyChecked(moved, planBalance(moved, loads));
    }
  });

  it('puts at most two of five replicas into one of three zones', () => {
    const ring = ringIn('aaaabbc', 5);
    for (const { replicas } of ring.places) {
      assert.equal(
        replicas
          .map((node) => ring.zones.get(node))
          .sort()
          .join(''),
        'aabbc',
      );
    }
  });
});

describe('relabelling', () => {
  const plain = ringIn('------');
  const plan = planZones(plain, parseZones('n0=a,n1=a,n2=b,n3=b,n4=c,n5=c'));

  it('spreads replicas evenly within each zone', () => {
    assert.deepEqual(heldBy(applyChecked(plain, plan)), Array(6).fill(128));
  });

  it('copies nothing if the zones already alternate', () => {
    const { shares } = planZones(plain, parseZones('n0=a,n1=b,n2=c,n3=a,n4=b,n5=c'));
    assert.ok(shares.every(({ tokensCopied }) => tokensCopied === 0));
  });

  it('warns about unlabelled nodes, and can be aborted', () => {
    const partial = planZones(plain, parseZones('n0=a,n1=a'));
    assert.match(zoneWarning(plain, partial) ?? '', /no zone is set for n2, n3, n4, n5/);
    const moving = advanceChange(begin(plain, partial), 32, () => true);
    assert.ok(moving && !isRollback(moving));
    const back = finish(abortChange(moving));
    assert.deepEqual([back.hasZones, back.heldRanges()], [false, plain.heldRanges()]);
  });

  it('keeps the zone of a node that joins meanwhile', () => {
    assert.equal(finish(add(begin(plain, plan), 'new', 'b')).zones.get('new'), 'b');
  });

  it('is stored, and leaves no trace in the format once the labels are removed', () => {
    const labelled = finish(parseRing(formatRing(begin(plain, plan))) ?? plain);
    assert.deepEqual(parseRing(formatRing(labelled))?.zones, plan.zones);
    const removal = planZones(labelled, parseZones('n0=,n1=,n2=,n3=,n4=,n5='));
    assert.doesNotMatch(formatRing(finish(begin(labelled, removal))), /zone/);
  });

  it('rejects bad labels', () => {
    for (const [labels, message] of [
      ['n0', /not NODE=ZONE/],
      ['n0=a b', /not a zone name/],
      ['n0=a,n0=b', /labelled twice/],
      ['n9=a', /no node "n9"/],
      ['n0=', /already have/],
    ] as const) {
      assert.throws(() => planZones(plain, parseZones(labels)), message);
    }
  });
});

describe('zones in a replicas file', () => {
  it('are read from a trailing field or a column', () => {
    for (const text of [
      'n h 1 zone=eu-1a # note',
      'n h:1 zone=eu-1a\r\n',
      'n,h,1,,zone=eu-1a',
      'Zone;name;host;port\neu-1a;n;h;1',
    ]) {
      assert.deepEqual(parseReplicas(text, 'f'), [
        { name: 'n', host: 'h', port: 1, zone: 'eu-1a' },
      ]);
    }
  });

  it('are rejected if empty, malformed or misplaced', () => {
    for (const text of ['n h 1 zone=', 'n h 1 zone=a/b', 'n h zone=a 1', 'n h 1 zone=a zone=b']) {
      assert.throws(() => parseReplicas(text, 'f'), /f:1.*zone/);
    }
  });

  it('are part of the origin, whose format and node order are fixed', () => {
    const ring = ringIn('abca');
    assert.match(
      ring.origin,
      / owners=0-63:n0,64-127:n1,128-191:n3,192-255:n2 zones=n0=a,n1=b,n2=c,n3=a$/,
    );
    const parsed = ringOfOrigin(ring.origin);
    assert.deepEqual([parsed?.origin, parsed?.places], [ring.origin, ring.places]);
  });
});
