import type { CapacityLimits } from '../../base/capacity-limits.ts';
import type { RepairMode } from '../../model/repair-mode.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Random } from '../../runtime/random.ts';
import type { IdentityFiles } from '../../tls/identity-files.ts';
import type { ReplicasView } from '../handlers/follow-replicas.ts';
import type { FileSystem } from '../storage/directory/file-system.ts';
import type { OpenDirectory } from './disk.ts';
import type { JoinCluster } from './joining/joining.ts';
import type { NodeStorageOptions } from './open-node-storage.ts';

/** The configuration of a node. Defaults match those of the command line. */
export interface QuorateNodeOptions extends NodeStorageOptions {
  /** The peer port; defaults to the one in the replicas file. 0 picks a free port. */
  readonly peerPort?: number;
  /** The file that `replicas` came from. The node follows changes of its addresses. */
  readonly replicasPath?: string | undefined;
  readonly mode: RepairMode;
  /** Enables TLS on the client and peer ports. */
  readonly tls?: TlsOptions;
  /** The file of users and permissions. Without it, access is unrestricted. */
  readonly usersFile?: string;
  /** Enables ZooKeeper membership instead of static membership. */
  readonly zookeeper?: ZookeeperOptions;
}

export interface TlsOptions extends IdentityFiles {
  readonly certificate: string;
  /** Whether plaintext connections are rejected. */
  readonly isRequired: boolean;
}

interface ZookeeperOptions {
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** The cluster's root znode, such as `/quorate`. */
  readonly root: string;
  /** `user:password` for the znode ACLs. Without it, the znodes are world-writable. */
  readonly auth?: string;
  /** The requested timeout, 6,000 ms by default. The server may negotiate a different one. */
  readonly sessionTimeoutMs?: number;
}

export interface QuorateNodeComponents {
  readonly logger: Logger;
  /** Defaults to the system clock. Tests inject skewed clocks. */
  readonly clock?: Clock;
  /** The simulator replaces these four; by default they use the operating system. */
  readonly random?: Random;
  readonly files?: FileSystem;
  readonly joinCluster?: JoinCluster;
  readonly replicasFile?: ReplicasView;
  /** Set only by the simulator. */
  readonly capacity?: CapacityLimits;
  /** Replaces the data directory. */
  readonly directory?: OpenDirectory;
  /**
   * Called on a disk failure. The node acknowledges no more writes, and the process should exit.
   */
  readonly onDiskFailure?: (reason: unknown) => void;
  /**
   * Called with advice for the operator if the data is a stale copy, or if a peer rejects the data
   * after the node became ready.
   */
  readonly onOutdated?: (message: string) => void;
}

export const clusterNameDefault = 'quorate';
export const startupWindowMsDefault = 10_000;
export const zookeeperSessionMsDefault = 6_000;
/** How long startup waits for ZooKeeper before continuing without it. */
export const zookeeperWaitMsMax = 5_000;
