import type { RingView } from '../../src/model/ring.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import {
  type Membership,
  type MembershipView,
  StaticMembership,
} from '../../src/server/membership/membership.ts';
import type { SeededRandom } from '../support/simulated-time.ts';

/**
 * Models the worst case of ZooKeeper watches and sessions: recovery notifications are delayed, lost
 * or duplicated, and some name a node that never went down.
 */
export class UnreliableMembership implements Membership {
  readonly #exact: StaticMembership;
  readonly #ring: RingView;
  readonly #clock: Clock;
  readonly #random: SeededRandom;

  constructor(ring: RingView, by: { readonly clock: Clock; readonly random: SeededRandom }) {
    this.#exact = new StaticMembership(ring);
    this.#ring = ring;
    this.#clock = by.clock;
    this.#random = by.random;
  }

  view(): MembershipView {
    return this.#exact.view();
  }

  onRecovered(listener: (node: string) => void): void {
    const random = this.#random;
    this.#exact.onRecovered((node) => {
      const times = random.pick([0, 1, 1, 2]);
      for (let time = 0; time < times; time++) {
        this.#clock.schedule(random.below(3_000), () => listener(node));
      }
    });
    this.#clock.schedule(random.below(6_000), () =>
      listener(random.pick(this.#ring.current.nodes)),
    );
  }

  reportIncarnation(node: string, incarnation: bigint): void {
    this.#exact.reportIncarnation(node, incarnation);
  }
}
