import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import type { Membership } from '../../../src/server/membership/membership.ts';

/** A membership under test and its teardown. */
export interface MembershipUnderTest {
  readonly membership: Membership;
  stop?(): Promise<void>;
}

/** The contract of Membership. `create` builds one for a ring of the given nodes. */
export function membershipConformance(
  name: string,
  create: (nodes: readonly string[]) => Promise<MembershipUnderTest>,
): void {
  describe(`${name} as a Membership`, () => {
    let underTest: MembershipUnderTest;
    let membership: Membership;
    let recovered: string[];

    beforeEach(async () => {
      underTest = await create(['replica0', 'replica1', 'replica2']);
      membership = underTest.membership;
      recovered = [];
      membership.onRecovered((node) => recovered.push(node));
    });

    afterEach(() => underTest.stop?.());

    it('lists every node of the ring before any has connected', () => {
      const incarnations = [...membership.view().incarnations];
      assert.deepEqual(incarnations, [
        ['replica0', undefined],
        ['replica1', undefined],
        ['replica2', undefined],
      ]);
    });

    it('reports each new incarnation only once', () => {
      membership.reportIncarnation('replica1', 11n);
      membership.reportIncarnation('replica1', 11n);
      assert.deepEqual(recovered, ['replica1']);
      membership.reportIncarnation('replica1', 12n);
      assert.deepEqual(recovered, ['replica1', 'replica1']);
      assert.equal(membership.view().incarnations.get('replica1'), 12n);
      assert.equal(membership.view().incarnations.get('replica2'), undefined);
    });

    it('notifies all listeners', () => {
      const also: string[] = [];
      membership.onRecovered((node) => also.push(node));
      membership.reportIncarnation('replica2', 5n);
      assert.deepEqual(recovered, ['replica2']);
      assert.deepEqual(also, ['replica2']);
    });

    it('updates the view before it calls listeners', () => {
      let seen: bigint | undefined;
      membership.onRecovered((node) => {
        seen = membership.view().incarnations.get(node);
      });
      membership.reportIncarnation('replica0', 9n);
      assert.equal(seen, 9n);
    });

    it('ignores nodes outside the ring', () => {
      membership.reportIncarnation('stranger', 1n);
      assert.deepEqual(recovered, []);
      assert.equal(membership.view().incarnations.has('stranger'), false);
    });

    it('returns immutable views', () => {
      const before = membership.view();
      membership.reportIncarnation('replica1', 11n);
      assert.equal(before.incarnations.get('replica1'), undefined);
    });
  });
}
