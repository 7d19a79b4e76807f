/** Workers that contend for locks, while the same clients make unrelated calls. */
import { type QuorateClient, QuorateError } from '../../../src/client/index.ts';
import { type Clock, sleep } from '../../../src/runtime/clock.ts';

interface LockLoadOptions {
  readonly clients: readonly QuorateClient[];
  readonly workers: number;
  readonly locks: number;
  /** Ends the run. Waiters that are queued by then are still served. */
  readonly signal: AbortSignal;
}

interface LockLoadResult {
  acquisitions: number;
  workerTurnsMin: number;
  workerTurnsMax: number;
  waitMsMax: number;
  /** The highest number of later waiters that acquired the lock ahead of one waiter. */
  overtakenMax: number;
  /** Acquisitions while another worker held the lock, or whose fencing token did not grow. */
  violations: number;
  unrelatedCalls: number;
  watchEvents: number;
  /** Counts by kind of call and error code. */
  readonly failures: Record<string, number>;
}

interface LockState {
  readonly name: string;
  /** In arrival order. */
  readonly waiters: Set<{ overtaken: number }>;
  holders: number;
  token: string;
}

const holdMs = 20;
const unrelatedPauseMs = 50;

export class LockLoad {
  readonly #clock: Clock;
  readonly #options: LockLoadOptions;
  readonly #result: LockLoadResult = {
    acquisitions: 0,
    workerTurnsMin: 0,
    workerTurnsMax: 0,
    waitMsMax: 0,
    overtakenMax: 0,
    violations: 0,
    unrelatedCalls: 0,
    watchEvents: 0,
    failures: {},
  };

  constructor(clock: Clock, options: LockLoadOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  async run(): Promise<LockLoadResult> {
    const { clients, workers, locks } = this.#options;
    const running: Promise<number>[] = [];
    for (let index = 0; index < locks; index++) {
      const lock: LockState = { name: `load-${index}`, waiters: new Set(), holders: 0, token: '' };
      for (let worker = index; worker < workers; worker += locks) {
        const client = clients[running.length % clients.length];
        if (client !== undefined) running.push(this.#work(client, lock));
      }
    }
    const unrelated = clients.flatMap((client, index) => [
      this.#callUnrelated(client, `unrelated:${index}:`),
      this.#watch(client, `unrelated:${index}:`).catch(this.#countFailure('watch')),
    ]);
    const acquisitions = await Promise.all(running);
    await Promise.all(unrelated);
    return {
      ...this.#result,
      workerTurnsMin: Math.min(...acquisitions),
      workerTurnsMax: Math.max(...acquisitions),
    };
  }

  async #work(client: QuorateClient, lock: LockState): Promise<number> {
    let acquisitions = 0;
    while (!this.#options.signal.aborted) {
      await this.#acquireAndRelease(client, lock).then(
        () => acquisitions++,
        this.#countFailure('lock'),
      );
    }
    return acquisitions;
  }

  #acquireAndRelease(client: QuorateClient, lock: LockState): Promise<void> {
    const result = this.#result;
    const arrivedAtMs = this.#clock.monotonicMs();
    const waiter = { overtaken: 0 };
    lock.waiters.add(waiter);
    const released = client.lock(lock.name, async ({ token }) => {
      for (const earlier of lock.waiters) {
        if (earlier === waiter) break;
        earlier.overtaken++;
      }
      result.acquisitions++;
      result.overtakenMax = Math.max(result.overtakenMax, waiter.overtaken);
      result.waitMsMax = Math.max(
        result.waitMsMax,
        Math.round(this.#clock.monotonicMs() - arrivedAtMs),
      );
      if (++lock.holders > 1 || token <= lock.token) result.violations++;
      lock.token = token;
      await sleep(this.#clock, holdMs);
      lock.holders--;
    });
    return released.finally(() => lock.waiters.delete(waiter));
  }

  async #callUnrelated(client: QuorateClient, key: string): Promise<void> {
    const abandonList = async (): Promise<void> => {
      for await (const _ of client.list({ prefix: key })) break;
    };
    while (!this.#options.signal.aborted) {
      await client.put(key, 'x').catch(this.#countFailure('put'));
      await client.get(key).catch(this.#countFailure('get'));
      await abandonList().catch(this.#countFailure('list'));
      this.#result.unrelatedCalls += 3;
      await sleep(this.#clock, unrelatedPauseMs);
    }
  }

  async #watch(client: QuorateClient, key: string): Promise<void> {
    for await (const { type } of client.watch({ key }, { signal: this.#options.signal })) {
      if (type === 'put') this.#result.watchEvents++;
    }
  }

  #countFailure(kind: string): (error: unknown) => void {
    return (error) => {
      const name = `${kind} ${QuorateError.from(error).code}`;
      this.#result.failures[name] = (this.#result.failures[name] ?? 0) + 1;
    };
  }
}

/** Whether no call failed, mutual exclusion held, and no waiter was overtaken for three rounds. */
export function isLockLoadSound(result: LockLoadResult, workersPerLock: number): boolean {
  const { failures, violations, overtakenMax } = result;
  return (
    Object.keys(failures).length === 0 && violations === 0 && overtakenMax < 3 * workersPerLock
  );
}
