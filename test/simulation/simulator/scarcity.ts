/**
 * Combines the situation of any mode with small limits. In a third of the seeds, a random subset of the
 * capacity limits is small from the start, but large enough for every check to succeed. For a period that the
 * mode chooses, another subset is so small that requests fail, and disks or one link may be throttled.
 */
import { type CapacityLimits, defaultCapacity } from '../../../src/base/capacity-limits.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { isUnsteered } from './profile.ts';
import type { RunOptions } from './run-seed.ts';

const kibibyte = 1_024;
/** With room for one proposal, the writes of two keys can block each other, and a load would hardly end. */
const overloadMsMax = 40_000;

/** The smallest value of each limit at the start and, if it can change at run time, during the overload. */
const minimums: Record<keyof CapacityLimits, readonly [atStart: number, inOverload?: number]> = {
  requestsInFlightMax: [256, 2],
  requestBytesInFlightMax: [1_024 * kibibyte, 2 * kibibyte],
  readBytesInFlightMax: [1_024 * kibibyte, 256],
  pipelineCallsMax: [8],
  pipelineBytesMax: [16 * kibibyte],
  responseQuotaBytesMax: [4_096 * kibibyte],
  linkRequestsMax: [256, 3],
  linkBytesMax: [1_024 * kibibyte, 2 * kibibyte],
  startedWriteBytesMax: [64 * kibibyte, kibibyte],
  waitingWriteShareBytes: [1_024 * kibibyte, 2 * kibibyte],
  intentsMax: [1_024, 2],
  latchWaitersMax: [32, 1],
  proposalsMax: [1_024, 1],
  readRepairsInFlightMax: [1],
  comparedKeysMax: [1],
  cachedBallotsMax: [1],
  contendedKeysMax: [1],
  grantorBallotsMax: [1],
  promisedBallotsMax: [2],
  cachedOutcomesMax: [4],
  viewsMax: [2, 1],
  savedRecordBytesMax: [1_024 * kibibyte, 512],
  clientCallsMax: [256],
  retryReserve: [16],
};

/** Whether a seed has small limits. A steered run has them only on request. */
export function hasSmallLimits({ seed, profile }: RunOptions): boolean {
  const isDrawn = new SeededRandom(seed * 2 + 52_001).fraction() < 1 / 3;
  return profile?.hasSmallLimits ?? (isDrawn && isUnsteered(profile));
}

export class Scarcity {
  /** Shared by the seed's nodes and clients. */
  readonly limits: CapacityLimits;
  readonly isEnabled: boolean;
  readonly #random: SeededRandom;
  #end: (() => void) | undefined;

  /** @param limits changed in place. */
  constructor(options: RunOptions, limits: CapacityLimits = { ...defaultCapacity }) {
    this.limits = limits;
    this.isEnabled = hasSmallLimits(options);
    this.#random = new SeededRandom(options.seed * 2 + 52_002);
    if (this.isEnabled) this.#shrink(0);
    // A pipeline must not be able to fill the response quota alone.
    const pipelineBytesMax = Math.min(limits.pipelineBytesMax, limits.responseQuotaBytesMax / 16);
    Object.assign(limits, { pipelineBytesMax });
  }

  /** Makes limits and bandwidth scarce, until {@link end}. */
  begin(cluster: SimulatedCluster): void {
    if (!this.isEnabled || this.#end !== undefined) return;
    const before = { ...this.limits };
    this.#shrink(1);
    const unthrottle = this.#throttle(cluster);
    this.#end = () => {
      Object.assign(this.limits, before);
      unthrottle();
    };
  }

  end(): void {
    this.#end?.();
    this.#end = undefined;
  }

  /** Keeps everything scarce while a load runs, for at most `overloadMsMax`. */
  during<Result>(cluster: SimulatedCluster, load: () => Promise<Result>): Promise<Result> {
    this.begin(cluster);
    const timer = cluster.time.at(cluster.time.nowMs + overloadMsMax, () => this.end());
    return load().finally(() => {
      timer.cancel();
      this.end();
    });
  }

  #shrink(column: 0 | 1): void {
    const random = this.#random;
    const share = random.pick([0.2, 0.5, 0.8]);
    for (const name of Object.keys(minimums) as (keyof CapacityLimits)[]) {
      const minimum = minimums[name][column];
      if (minimum === undefined || random.fraction() >= share) continue;
      const drawn = Math.round(minimum * 16 ** random.fraction());
      Object.assign(this.limits, { [name]: Math.min(this.limits[name], drawn) });
    }
  }

  /** @returns a function that restores the bandwidth. */
  #throttle(cluster: SimulatedCluster): () => void {
    const random = this.#random;
    const { names, network } = cluster;
    const kind = random.pick(['nothing', 'one disk', 'every disk', 'one link'] as const);
    const bytesPerSecond = random.pick([8_000, 32_000, 128_000]);
    const node = random.pick(names);
    const others = names.filter((name) => name !== node);
    if (kind === 'nothing') return () => undefined;
    if (kind === 'one link' && others.length > 0)
      return network.throttle(node, random.pick(others), bytesPerSecond);
    const disks = (kind === 'every disk' ? names : [node]).map((name) => cluster.disk(name));
    for (const { fileSystem } of disks) fileSystem.bytesPerSecond = bytesPerSecond;
    return () => {
      for (const { fileSystem } of disks) fileSystem.bytesPerSecond = Number.POSITIVE_INFINITY;
    };
  }
}
