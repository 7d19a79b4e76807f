import { type Release, unannouncedRelease } from '../../src/model/capabilities.ts';
import { SeededRandom } from '../support/simulated-time.ts';

const capabilitiesOf020 = [
  'release-info',
  'increment-batches',
  'version-baseline',
  'gc-consensus',
  'zones',
];
const capabilitiesOf030 = [
  ...capabilitiesOf020,
  'replication-factor',
  'founding-baseline',
  'odd-weak-clocks',
  'import-batches',
];

/** What earlier releases announce. These lists are history: never add a capability to one. */
export const olderReleases = {
  '0.1.0': unannouncedRelease,
  '0.2.0': { version: '0.2.0', capabilities: capabilitiesOf020 },
  '0.3.0': { version: '0.3.0', capabilities: capabilitiesOf030 },
  '0.4.0': {
    version: '0.4.0',
    capabilities: [
      ...capabilitiesOf030,
      'purge-aware-change-log',
      'lock-forwarding',
      'ballot-handoff',
      'traffic-sampling',
    ],
  },
} satisfies Record<string, Release>;

export type OlderVersion = keyof typeof olderReleases;

/**
 * Draws a node's release at each start, so that restarts are also upgrades and rollbacks. Every node
 * runs the current code; an older release only announces fewer capabilities.
 */
export class Releases {
  /** The releases that a node may start as, besides the current one. */
  versions: readonly OlderVersion[];
  readonly #random: SeededRandom;
  /** The probability that a node starts as an older release. */
  readonly #olderShare: number;

  constructor(seed: number, versions: readonly OlderVersion[]) {
    this.versions = versions;
    this.#random = new SeededRandom(seed * 2 + 14);
    this.#olderShare = this.#random.pick([0.2, 0.5, 0.8]);
  }

  /** The release of the node that is starting; `undefined` for the current one. */
  draw(): Release | undefined {
    const isOlder = this.versions.length > 0 && this.#random.fraction() < this.#olderShare;
    return isOlder ? olderReleases[this.#random.pick(this.versions)] : undefined;
  }
}
