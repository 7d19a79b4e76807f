/**
 * Checks that no call fails during a ring change, without retries. A new replica copies the Paxos proposals
 * of busy keys, and serves no reads of those keys until it has resolved them. That matters only if a quorum
 * needs the replica: in a ring of two, or while another replica is down.
 */
import { encodeText } from '../../../src/base/bytes.ts';
import { defaultCapacity } from '../../../src/base/capacity-limits.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { everything, rangeOfPrefix } from '../../../src/model/key-range.ts';
import { byteOrderedPartitioner, hashPartitioner } from '../../../src/model/partitioner.ts';
import type { Ring } from '../../../src/model/ring.ts';
import { abortChange } from '../../../src/server/ring/ring-change.ts';
import { planJoin } from '../../../src/server/ring/ring-plan.ts';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../support/simulated-connection.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { rethrowUnlessFailedRequest } from './backups.ts';

/** The ring changes in which a quorum needs the copying replica, and two in which it does not. */
const ringChanges = {
  'from 1 to 2 nodes': { nodes: 1, action: 'join' },
  'from 1 to 2 nodes and back': { nodes: 1, action: 'join', isAborted: true },
  'from 2 to 3 nodes': { nodes: 2, action: 'join' },
  'from 3 to 4 nodes while one is down': { nodes: 3, action: 'join', isOneDown: true },
  'from 4 to 3 nodes': { nodes: 4, action: 'leave' },
  'from 3 to 2 nodes': { nodes: 3, action: 'leave' },
} as const;

export interface BusyRing {
  readonly change: keyof typeof ringChanges;
  readonly counters: number;
  readonly roundTripMs: number;
  readonly flushMs: number;
}

export const changeNames = Object.keys(ringChanges) as readonly BusyRing['change'][];

const quorum = { level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
const changeMsMax = 120_000;
/** A change waits for a node that is down, so its tokens stay joint. */
const jointMs = 4_000;

/** @returns any violations. */
export async function probeBusyRing(
  seed: number,
  wanted: Partial<BusyRing> = {},
  capacity = defaultCapacity,
): Promise<readonly string[]> {
  const random = new SeededRandom(seed * 2 + 51_203);
  const settings: BusyRing = {
    change: random.pick([...changeNames, 'from 3 to 2 nodes', 'from 3 to 2 nodes'] as const),
    counters: random.pick([4, 8, 24]),
    roundTripMs: random.pick([2, 10, 40]),
    flushMs: random.pick([5, 20, 50]),
    ...wanted,
  };
  const change = ringChanges[settings.change];
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: change.nodes,
    mode: 'BOTH',
    isDurable: true,
    isAudited: true,
    capacity,
    partitioner: random.pick([hashPartitioner, byteOrderedPartitioner]),
    flushMs: () => settings.flushMs * (1 - random.fraction() / 2),
  });
  const { time, network } = cluster;
  network.delayMs = () => (settings.roundTripMs / 2) * (1 - random.fraction() / 4);
  const last = `replica${change.nodes - 1}`;
  const newcomer = `replica${change.nodes}`;
  if (change.action === 'join') await time.settle(cluster.join(newcomer, 'replica0'));
  await time.advance(2_000);
  const staying = cluster.names.slice(0, Math.min(2, change.nodes));
  const load = new Load(cluster, random, staying);
  await load.start(settings.counters);
  await time.settle(
    change.action === 'join'
      ? cluster.carryOut('replica0', (ring) => planJoin(ring, newcomer))
      : cluster.leave('replica0', last),
  );
  if ('isOneDown' in change) {
    await time.settle(cluster.stopNode(last));
    await time.advance(jointMs);
  } else {
    await time.until(() => isMoving(cluster.ring), changeMsMax, 20);
    if ('isAborted' in change) await abortAtFirstDoubt(cluster, newcomer);
    await time.until(() => !isMoving(cluster.ring), changeMsMax, 100);
  }
  await time.settle(load.stop());
  const failures = [...load.failures].map(([call, count]) => `${count} × ${call}`);
  const problems = [...cluster.audit.problems(), ...failures];
  return problems.length === 0 ? [] : [`${JSON.stringify(settings)}: ${problems.join(', ')}`];
}

function isMoving({ places }: Ring): boolean {
  return places.some(({ next }) => next !== undefined);
}

/** Moves the tokens back while reads wait for the new replica. */
async function abortAtFirstDoubt(cluster: SimulatedCluster, newcomer: string): Promise<void> {
  const { proposals } = cluster.engine(newcomer).parts.storage;
  await cluster.time.until(() => proposals.doubtedCount > 0, 2_000, 2).catch(() => undefined);
  const { ringChanges } = cluster.engine('replica0').parts;
  await cluster.time.settle(
    ringChanges.decide((ring) => (isMoving(ring) ? abortChange(ring) : undefined)),
  );
}

/** Callers of every kind that reads. Each key has one writer, so that no call times out by contention. */
class Load {
  /** How often each kind of call has failed with each code. */
  readonly failures = new Map<string, number>();
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #nodes: readonly string[];
  readonly #callers: Promise<void>[] = [];
  readonly #cancellations: (() => void)[] = [];
  #isOver = false;

  constructor(cluster: SimulatedCluster, random: SeededRandom, nodes: readonly string[]) {
    this.#cluster = cluster;
    this.#random = random;
    this.#nodes = nodes;
  }

  async start(counters: number): Promise<void> {
    const random = this.#random;
    const keyOf = (name: string) => encodeText(`${String.fromCharCode(random.below(128))}${name}`);
    const keys = Array.from({ length: counters }, (_, index) => keyOf(`counter${index}`));
    const session = keyOf('session');
    const write = { ...quorum, key: session, value: textValue('session') };
    await this.#cluster.time.settle(this.#parts().coordinator.write(write));
    for (const key of keys) {
      const { coordinator } = this.#parts();
      const change = { kind: 'add', by: 1n } as const;
      this.#repeat('increment', 5, () => coordinator.writeIf({ ...quorum, key, change }));
      this.#repeat('get', 8 * counters, () => this.#parts().coordinator.get({ ...quorum, key }));
    }
    const { coordinator } = this.#parts();
    this.#repeat('expire', 5, () =>
      coordinator.expire({ ...quorum, key: session, ttlMs: 600_000 }),
    );
    const query = {
      level: 'QUORUM',
      limit: undefined,
      isKeysOnly: false,
      isReverse: false,
    } as const;
    this.#repeat('list', 100, () =>
      drain(this.#parts().coordinator.list({ ...query, range: everything })),
    );
    this.#repeat('export', 100, () => drain(this.#parts().coordinator.records(everything)));
    this.#repeat('watch', 200, () => this.#watch(random.pick(keys).subarray(0, random.below(3))));
    this.#repeat('open watch', 200, () => this.#watchUntilOver());
    for (const name of ['a', 'b']) this.#repeat('lock', 5, () => this.#lock(name));
    await this.#cluster.time.advance(500);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    for (const cancel of this.#cancellations) cancel();
    await Promise.all(this.#callers);
  }

  #parts() {
    return this.#cluster.engine(this.#random.pick(this.#nodes)).parts;
  }

  #repeat(kind: string, pauseMsMax: number, call: () => Promise<unknown>): void {
    const run = async () => {
      while (!this.#isOver) {
        await call().catch((error: unknown) => {
          rethrowUnlessFailedRequest(error);
          const name = `${kind} ${QuorateError.from(error).code}`;
          this.failures.set(name, (this.failures.get(name) ?? 0) + 1);
        });
        await this.#cluster.time.sleep(1 + this.#random.below(pauseMsMax));
      }
    };
    this.#callers.push(run());
  }

  /** Starts a new feed, and follows it until its snapshot is complete. */
  async #watch(prefix: Uint8Array): Promise<void> {
    const query = { range: rangeOfPrefix(prefix), includesCurrent: true, position: undefined };
    for await (const { isCurrent } of this.#parts().watches.watch(query, undefined, false))
      if (isCurrent) return;
  }

  async #watchUntilOver(): Promise<void> {
    const query = { range: everything, includesCurrent: false, position: undefined };
    const onCancel = (cancel: () => void) => this.#cancellations.push(cancel);
    await drain(this.#parts().watches.watch(query, onCancel));
  }

  async #lock(name: string): Promise<void> {
    const connection = new SimulatedConnection(this.#cluster, this.#random.pick(this.#nodes));
    const { lease } = await connection.acquire({ name, ttl: { seconds: 5n, nanos: 0 } });
    await connection.renew(lease);
    await connection.release(lease);
  }
}

async function drain(pages: AsyncIterable<unknown>): Promise<void> {
  for await (const _page of pages);
}
