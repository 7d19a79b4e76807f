import type { RepairMode } from '../../model/repair-mode.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { IdentityFiles } from '../../tls/identity-files.ts';
import type { OpenDirectory } from './disk.ts';
import type { HomeOptions } from './open-node-storage.ts';

/** How a node is set up; the defaults are those of the command line. */
export interface QuorateNodeOptions extends HomeOptions {
  /** Where to listen to the other nodes; as its own line says by default, a free port if 0. */
  readonly peerPort?: number;
  /** Names by which browsers reach this node, besides the hosts of all nodes. */
  readonly allowedHosts?: readonly string[];
  readonly mode: RepairMode;
  readonly clusterName?: string;
  /** How long tombstones are kept, and values after they have expired; 10 days by default. */
  readonly tombstoneAgeMs?: number;
  /** Whether to go on with the newest record left where several replicas have lost theirs. */
  readonly acceptsLoss?: boolean;
  /** How it speaks TLS, on both ports; without it, it does not. */
  readonly tls?: TlsOptions;
  /** The file that says who may do what; without it, everybody may do everything. */
  readonly usersFile?: string;
  /** How many processes of their own speak with clients; 0 by default: the node's does. */
  readonly doors?: number;
  /** Where ZooKeeper is; without it, membership is what the replicas file and the links say. */
  readonly zookeeper?: ZookeeperOptions;
}

export interface TlsOptions extends IdentityFiles {
  readonly certificate: string;
  /** Whether those are sent away who come without TLS. */
  readonly isRequired: boolean;
}

interface ZookeeperOptions {
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** Where the cluster's znodes are, as `/quorate`. */
  readonly root: string;
  /** `user:password` that protects the znodes; without it anybody can change them. */
  readonly auth?: string;
  /** How long a new cluster waits for all its nodes; 10,000 ms by default. */
  readonly startupWindowMs?: number;
  /** 6,000 ms by default; the server may grant another. */
  readonly sessionTimeoutMs?: number;
}

export interface QuorateNodeComponents {
  readonly logger: Logger;
  /** The node's clock; the machine's by default. Tests use wrong ones. */
  readonly clock?: Clock;
  /** What the node finds in place of a data directory. */
  readonly directory?: OpenDirectory;
  /**
   * Called when the disk has failed: nothing is acknowledged any more, and the process should end.
   */
  readonly onDiskFailure?: (reason: unknown) => void;
  /**
   * Called with what to do if the disk is not the one this node had: an older copy of it or, once
   * the node was ready, a different one than a peer knows.
   */
  readonly onOutdated?: (sentence: string) => void;
}

export const clusterNameDefault = 'quorate';
export const startupWindowMsDefault = 10_000;
export const zookeeperSessionMsDefault = 6_000;
