import type { Semaphore } from '../../base/semaphore.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { Expiries } from './expiries.ts';
import type { FeedCore } from './feed-core.ts';

/** The components of the node that watches use. */
export interface WatchComponents extends NodeContext {
  readonly clockMonitor: ClockMonitor;
  readonly replicas: ReplicaDirectory;
  readonly coordinator: Pick<Coordinator, 'get' | 'list' | 'compare'>;
  /** Visits the raw records of the local replica, until `visit` returns false. */
  readonly storage: {
    skim(range: KeyRange, visit: (key: Uint8Array, record: Uint8Array) => boolean): void;
  };
}

/** Adds the limits that all feeds of a node share. */
export interface FeedContext extends WatchComponents {
  /** Ends the watches that exceed the node's limits. Called after a feed has grown. */
  readonly enforceLimits: () => void;
  /** Charges bytes to the memory quota of watches, if they fit. */
  readonly reserve: (bytes: number) => boolean;
  readonly release: (bytes: number) => void;
  /** Limits the comparisons of feeds that are already running, so that they cannot starve lists. */
  readonly resyncs: Semaphore;
  /** Limits the watchers that are searching change logs. */
  readonly resumes: Semaphore;
}

/** What a feed shares with its parts. */
export interface FeedPartContext extends FeedContext {
  readonly range: KeyRange;
  /** The tokens that the range covers. */
  readonly tokens: TokenSet;
  readonly core: FeedCore;
  readonly expiries: Expiries;
  /** Settles when a condition holds, or when the feed has ended. */
  readonly until: (condition: () => boolean) => Promise<void>;
  /** Reevaluates those conditions and starts pending reads. */
  readonly onProgress: () => void;
  readonly hasEnded: () => boolean;
  /** Whether a majority of every key's replicas, or `required` of them, satisfies a condition. */
  readonly hasMajorities: (condition: (node: string) => boolean, required?: number) => boolean;
}
