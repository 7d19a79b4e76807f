import { fail } from 'node:assert/strict';
import { byteOrderedPartitioner } from '../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../src/model/ring.ts';
import { allTokens } from '../../../src/model/token-set.ts';
import type { Clock } from '../../../src/runtime/clock.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import type { NodeContext } from '../../../src/server/protocol/node-context.ts';
import type { BootstrapProgress } from '../../../src/server/replica/replica-context.ts';
import {
  DurableRing,
  type TransactionFormat,
} from '../../../src/server/storage/state/durable-ring.ts';
import { MemoryStateFile } from '../../../src/server/storage/state/state-file.ts';
import { noStoredRing } from '../../../src/server/storage/state/stored-ring.ts';
import { DiskQueue } from '../../../src/server/storage/tables/disk-queue.ts';
import { SeededRandom } from '../simulated-time.ts';

/** Builds a balanced ring with replication factor 3, in which a key's first byte is its token. */
export function ringOf(...nodes: readonly string[]): Ring {
  return new Ring({
    epoch: 1,
    partitioner: byteOrderedPartitioner,
    replicationFactor: 3,
    owners: evenOwners(nodes),
  });
}

/** Creates the data format of a node whose ring is as given. */
export function formatOf({ hasTransactions }: Ring): TransactionFormat {
  const format = {
    hasTransactions,
    enableTransactions: () => {
      format.hasTransactions = true;
    },
  };
  return format;
}

/** Creates a ring store backed by memory. */
export function keeperOf(ring: Ring): DurableRing {
  return new DurableRing(new MemoryStateFile(noStoredRing), ring, fail, formatOf(ring));
}

/** Builds the component context for the first node of a ring. */
export function contextOf(
  clock: Clock,
  ring = ringOf('a', 'b', 'c'),
): NodeContext & { readonly ring: DurableRing; readonly diskQueue: DiskQueue } {
  const random = new SeededRandom(1);
  const keeper = keeperOf(ring);
  return {
    node: ring.ownerOf(0),
    clock,
    random,
    logger: silentLogger,
    ring: keeper,
    diskQueue: new DiskQueue({ clock, ring: keeper }, undefined),
  };
}

/** The progress of a replica with no tokens left to bootstrap. */
export const noBootstrap: BootstrapProgress = {
  hasBlockedTokens: false,
  opening: () => undefined,
  isBootstrapped: () => true,
  bootstrappedTokens: () => allTokens,
};
