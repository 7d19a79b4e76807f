import { fail } from 'node:assert/strict';
import { byteOrderedPartitioner } from '../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../src/model/ring.ts';
import { allTokens } from '../../src/model/token-set.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import { silentLogger } from '../../src/runtime/logger.ts';
import type { NodeContext } from '../../src/server/protocol/node-context.ts';
import type { BootstrapProgress } from '../../src/server/replica/replica-context.ts';
import { DurableRing } from '../../src/server/storage/state/durable-ring.ts';
import { MemoryStateFile } from '../../src/server/storage/state/state-file.ts';
import { noStoredRing } from '../../src/server/storage/state/stored-ring.ts';
import { SeededRandom } from './simulated-time.ts';

/** An even ring of these nodes: three replicas for each token, and a key's first byte is its token. */
export function ringOf(...nodes: readonly string[]): Ring {
  return new Ring({
    epoch: 1,
    partitioner: byteOrderedPartitioner,
    replicationFactor: 3,
    owners: evenOwners(nodes),
  });
}

/** Keeps a ring in memory, and those that come after it. */
export function keeperOf(ring: Ring): DurableRing {
  return new DurableRing(new MemoryStateFile(noStoredRing), ring, fail);
}

/** What a part of the first node of a ring is given. */
export function contextOf(
  clock: Clock,
  ring = ringOf('a', 'b', 'c'),
): NodeContext & { readonly ring: DurableRing } {
  const random = new SeededRandom(1);
  return {
    node: ring.ownerOf(0),
    clock,
    random,
    logger: silentLogger,
    ring: keeperOf(ring),
  };
}

/** Of a replica that has everything of all its tokens. */
export const noArrivals: BootstrapProgress = {
  hasBlockedTokens: false,
  opening: () => undefined,
  isWhole: () => true,
  whole: () => allTokens,
};
