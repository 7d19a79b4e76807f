import { Lease_Kind } from '../../../generated/quorate/v1/lock.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { QuorateClient } from '../../../src/client/quorate-client.ts';
import type { HeldLock } from '../../../src/client/recipes/lease.ts';
import { connectClient } from '../../support/simulated-client.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { Holders } from './holders.ts';
import { LockServiceCaller } from './lock-service-caller.ts';

export interface LockersOptions {
  /** Every second one uses LockService. With 0, nothing runs. The check of the queue order needs 3. */
  readonly clients: number;
  readonly ttlMs: number;
  /** Adds a client that ignores the queue and tries to take the lock all the time. */
  readonly hasIntruder?: boolean;
}

type Locker = QuorateClient | LockServiceCaller;

const contendedLock = 'contended';
/** Unused until the faults have ended, so that its queue holds no abandoned tickets. */
const queuedLock = 'queued';
/** Bounds each check after the faults: a lost release holds the lock for its TTL. */
const boundMs = 120_000;
/** A free lock is reserved for 1.5 s, of which a slow read can count 500 ms too early. */
const reservedMsMin = 1_000;
/** Half of the longest supported round trip. */
const supportedDelayMsMax = 20;
/** Twice the longest stall of a link. */
const stallRecoveryMs = 3_000;

/**
 * Typed clients and callers of LockService that contend for one lock and one leadership from
 * construction until {@link stop}. No two may hold either at once, and each fencing token must exceed the previous one.
 * Requests may fail meanwhile.
 */
export class Lockers {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #ttlMs: number;
  readonly #hasFirstTtl: boolean;
  readonly #problems: string[] = [];
  readonly #holders: Holders;
  readonly #leaders: Holders;
  readonly #stop = new AbortController();
  /** Each resolves with its client once that has stopped contending. */
  readonly #runs: readonly Promise<Locker>[];

  constructor(cluster: SimulatedCluster, seed: number, options: LockersOptions) {
    const { clients, ttlMs, hasIntruder } = options;
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed * 2 + 12);
    this.#ttlMs = ttlMs;
    this.#holders = new Holders(cluster.time, this.#problems);
    this.#leaders = new Holders(cluster.time, this.#problems);
    this.#hasFirstTtl = seed % 4 === 3;
    const runs = Array.from({ length: clients }, (_, index) => this.#run(index));
    this.#runs = hasIntruder ? [...runs, this.#intrude()] : runs;
  }

  /** Until {@link stop}, resets some of the streams on which a peer is returning a grant. */
  loseGrants(): void {
    const { network, time } = this.#cluster;
    network.onSend = (from, to, frame) => {
      if (frame.kind !== 'replies' || this.#stop.signal.aborted) return;
      const hasGrant = frame.replies.some(({ reply }) => reply.outcome === 'lock' && reply.grant);
      if (hasGrant && this.#random.fraction() < 0.3)
        time.at(time.nowMs, () => network.reset(to, from, 0));
    };
  }

  /** Ends the contention. Waiters give up, and the holder finishes its work. */
  stop(): void {
    this.#stop.abort();
  }

  /**
   * Stops, checks that every client can take the lock and that waiters are served in order, and
   * closes the clients. Call it once, after the faults have ended. It advances time.
   */
  async problems(): Promise<readonly string[]> {
    this.stop();
    if (this.#runs.length === 0) return [];
    const { time } = this.#cluster;
    let step = 'stop contending';
    try {
      const clients = await time.settle(Promise.all(this.#runs), boundMs);
      step = 'all get the lock after the faults';
      const turns = clients.map((client, index) => this.#takeTurn(client, `locker ${index}`));
      await time.settle(Promise.all(turns), boundMs);
      step = 'queue for a held lock';
      const queued = this.#withoutStalls(() => this.#checkQueue(clients));
      await time.settle(queued, boundMs);
      step = 'close';
      await time.settle(
        Promise.all(clients.map((client) => client instanceof QuorateClient && client.close())),
        boundMs,
      );
    } catch (error: unknown) {
      this.#problems.push(`the lock clients did not ${step}: ${error}`);
    }
    return this.#problems;
  }

  /** Each locker has several concurrent calls, so that it serves some of them as a batch. */
  async #run(index: number): Promise<Locker> {
    const locker =
      index % 2 === 0
        ? await this.#connect()
        : new LockServiceCaller(this.#cluster, this.#random, this.#hasFirstTtl);
    const calls = Array.from({ length: index === 1 ? 3 : 1 + this.#random.below(2) });
    await Promise.all([
      ...calls.map((_, call) => this.#contend(locker, `locker ${index}.${call}`)),
      index < 2 && this.#campaign(locker, `candidate ${index}`),
      index === 0 && locker instanceof QuorateClient && this.#expireLate(locker),
    ]);
    if (locker instanceof LockServiceCaller) locker.isErratic = false;
    return locker;
  }

  async #contend(client: Locker, name: string): Promise<void> {
    const { time } = this.#cluster;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      // The longest work outlasts the shortest TTL, so that it depends on renewals.
      const workMs = this.#random.below(this.#random.pick([20, 20, 200, 4_000]));
      try {
        await client.lock(contendedLock, { ttlMs: this.#ttlMs, signal }, (lock) =>
          this.#holders.hold(name, lock, workMs),
        );
      } catch (error: unknown) {
        if (!isExplainedByFaults(error, signal))
          this.#problems.push(`${name} failed with ${error}`);
      }
      await time.sleep(1 + this.#random.below(200));
    }
  }

  async #campaign(client: Locker, name: string): Promise<void> {
    const { signal } = this.#stop;
    const options = { ttlMs: this.#ttlMs, signal };
    while (!signal.aborted) {
      const work = (lock: HeldLock) => this.#leaders.hold(name, lock, this.#random.below(300));
      const term =
        client instanceof QuorateClient
          ? client.lead(contendedLock, options, (signal, token) => work({ signal, token }))
          : client.lock(contendedLock, { ...options, kind: Lease_Kind.LEADER }, work);
      await term.catch(
        (error) =>
          isExplainedByFaults(error, signal) || this.#problems.push(`${name} failed with ${error}`),
      );
      await this.#cluster.time.sleep(1 + this.#random.below(600));
    }
  }

  /** Acts like a former holder that renews with `expire`. That must not shorten the current lease. */
  async #expireLate(client: QuorateClient): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      await this.#cluster.time.sleep(1_300);
      await client.expire(`lock:${contendedLock}`, 1).catch((error: QuorateError) => {
        if (error.code !== 'INVALID_ARGUMENT' && !isExplainedByFaults(error, signal))
          this.#problems.push(`a late expire failed with ${error}`);
      });
    }
  }

  async #intrude(): Promise<QuorateClient> {
    const { time } = this.#cluster;
    const client = await this.#connect();
    const key = `lock:${contendedLock}`;
    const options = { ifAbsent: true, ttlMs: this.#ttlMs, timeoutMs: this.#ttlMs / 4 } as const;
    while (!this.#stop.signal.aborted) {
      const outcome = await client.put(key, 'intruder', options).catch(() => undefined);
      if (outcome?.applied) {
        const lock = { token: outcome.version, signal: AbortSignal.abort() };
        await this.#holders.hold('intruder', lock, 0);
        await client.delete(key, { ifVersion: outcome.version }).catch(() => undefined);
      }
      await time.sleep(250);
    }
    return client;
  }

  async #connect(): Promise<QuorateClient> {
    for (;;) {
      const client = await connectClient(this.#cluster).catch(() => undefined);
      if (client !== undefined) return client;
      await this.#cluster.time.sleep(500);
    }
  }

  #takeTurn(client: Locker, name: string): Promise<void> {
    return client.lock(contendedLock, { ttlMs: 10_000 }, (lock) =>
      this.#holders.hold(name, lock, 10),
    );
  }

  /**
   * Runs a check with supported network delays. Behind a stalled link, a node takes over its forwarded
   * waiters, and lets them pass the tickets that its replica has not received.
   */
  async #withoutStalls(check: () => Promise<void>): Promise<void> {
    const { network, time } = this.#cluster;
    const { delayMs } = network;
    network.delayMs = (from, to) => Math.min(delayMs(from, to), supportedDelayMsMax);
    await time.sleep(stallRecoveryMs);
    await check();
    network.delayMs = delayMs;
  }

  /** The first client holds a lock while the others take tickets, one after the other. */
  async #checkQueue([holder, ...waiters]: readonly Locker[]): Promise<void> {
    if (!(holder instanceof QuorateClient)) return;
    const { time } = this.#cluster;
    const waiting = new Set<number>();
    const turns: Promise<unknown>[] = [];
    let releasedMs = 0;
    const serve = (position: number) => {
      const [first] = waiting;
      waiting.delete(position);
      // A waiter that leaves a free lock unclaimed for too long may be skipped.
      if (first === position || time.nowMs - releasedMs >= reservedMsMin) return;
      this.#problems.push(`waiter ${position} got the lock before the ticket of waiter ${first}`);
    };
    await holder.lock(queuedLock, async () => {
      for (const [position, waiter] of waiters.entries()) {
        waiting.add(position);
        const turn = waiter.lock(queuedLock, { ttlMs: 30_000 }, () => serve(position));
        turns.push(turn.catch((error) => this.#problems.push(`waiter ${position}: ${error}`)));
        while ((await ticketCount(holder)) <= position) await time.sleep(20);
      }
      releasedMs = time.nowMs;
    });
    await Promise.all(turns);
  }
}

function isExplainedByFaults(error: unknown, signal: AbortSignal): boolean {
  if (!(error instanceof QuorateError)) return false;
  return error.retryable || error.mayHaveApplied || (error.code === 'CANCELLED' && signal.aborted);
}

/** The number of stored tickets; 0 if the read fails. */
async function ticketCount(client: QuorateClient): Promise<number> {
  const queue = await client
    .get<{ tickets: unknown[] }>(`lock:${queuedLock}#quorate-waiters`)
    .catch(() => undefined);
  return queue?.tickets.length ?? 0;
}
