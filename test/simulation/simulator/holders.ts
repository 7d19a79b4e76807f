import type { HeldLock } from '../../../src/client/recipes/lease.ts';
import type { SimulatedTime } from '../../support/simulated-time.ts';

/** Checks that one lock, leadership or claim never has two holders, and that its tokens grow. */
export class Holders {
  readonly #time: SimulatedTime;
  readonly #problems: string[];
  readonly #current = new Set<{ readonly name: string; readonly lock: HeldLock }>();
  #lastToken = '';

  /** @param problems receives the violations. */
  constructor(time: SimulatedTime, problems: string[]) {
    this.#time = time;
    this.#problems = problems;
  }

  /** A holder whose signal has aborted knows that it lost the lock, so it no longer counts. */
  async hold(name: string, lock: HeldLock, workMs: number): Promise<void> {
    const { token } = lock;
    const grant = `${name} got the lock with token ${token} at ${this.#time.nowMs} ms`;
    for (const other of this.#current) {
      if (other.lock.signal.aborted) continue;
      this.#problems.push(`${grant}, while ${other.name} held ${other.lock.token}`);
    }
    if (token <= this.#lastToken) this.#problems.push(`${grant}, after token ${this.#lastToken}`);
    this.#lastToken = token;
    const holder = { name, lock };
    this.#current.add(holder);
    await this.#time.sleep(workMs);
    this.#current.delete(holder);
  }
}
