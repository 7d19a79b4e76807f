import assert from 'node:assert/strict';
import { it } from 'node:test';
import { preferenceLists } from '../../../src/model/placement.ts';
import type { Zones } from '../../../src/model/zones.ts';
import { fc } from '../../support/fast-check.ts';

/** The definition: each lap around the ring may add one more replica per zone. */
function walkEveryLap(clockwise: readonly string[], count: number, zones: Zones): string[] {
  const list: string[] = [];
  for (let lap = 0; lap < count; lap++) {
    for (const node of clockwise) {
      const inZone = list.filter((each) => zones.has(node) && zones.get(each) === zones.get(node));
      if (!list.includes(node) && inZone.length <= lap) list.push(node);
    }
  }
  return list.slice(0, count);
}

it('places replicas as a walk of whole laps does, whichever nodes have zones', async () => {
  const nodes = fc.constantFrom(...'abcdefgh');
  const labels = fc.array(fc.tuple(nodes, fc.constantFrom(...'abz')), {
    maxLength: 30,
    size: 'max',
  });
  const rings = fc.array(nodes, { minLength: 1, maxLength: 16, size: 'max' });
  const property = fc.property(
    rings,
    fc.integer({ min: 1, max: 7 }),
    labels,
    (owners, count, pairs) => {
      const zones = new Map<string, string>(pairs);
      const expected = owners.map((_, token) =>
        walkEveryLap([...owners.slice(token), ...owners.slice(0, token)], count, zones),
      );
      assert.deepEqual(preferenceLists(owners, count, zones), expected);
    },
  );
  await fc.assert(property, { numRuns: 2_000 });
});

it('does not walk the whole ring for each token if there are fewer zones than replicas', (context) => {
  const owners = Array.from({ length: 256 }, (_, token) => `n${token}`);
  const zones = new Map(owners.map((node, token) => [node, `z${token % 2}`]));
  const { mock } = context.mock.method(zones, 'get');
  assert.deepEqual(preferenceLists(owners, 3, zones)[0], ['n0', 'n1', 'n2']);
  assert.ok(mock.callCount() < 20 * owners.length);
});
