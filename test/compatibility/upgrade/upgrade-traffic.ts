import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { type QuorateClient, text } from '../../../src/client/index.ts';
import type { Call } from '../../simulation/checkers/history.ts';
import { linearizabilityOf } from '../../simulation/checkers/linearizability.ts';
import { until } from '../../support/processes.ts';
import type { RoundRobinCaller } from './round-robin-caller.ts';

export interface FailedCall {
  readonly kind: string;
  readonly phase: string;
  readonly code: string;
  readonly message: string;
}

const registers = ['cas/a', 'cas/b'];

/** CAS, TTL, list, lock, counter and watch traffic from several clients, and the checks on its results. */
export class UpgradeTraffic {
  /** Labels the failures of calls that start now. */
  phase = 'before';
  readonly failures: FailedCall[] = [];
  readonly attempts = new Map<string, number>();
  readonly #history: Call[] = [];
  readonly #violations: string[] = [];
  readonly #watched = new Map<string, string>();
  readonly #loops: Promise<void>[];
  readonly #watching: Promise<void>;
  readonly #watchAbort = new AbortController();
  readonly #client: QuorateClient;
  readonly #shared = { versions: new Set<string>(), uncertain: 0 };
  #fencingToken = '';
  #isLockHeld = false;
  #sequence = 0;
  #counted = 0;
  #uncertain = 0;
  #isStopped = false;

  /** @param agedCounter a counter with the value 0 and a version below its token's GC threshold. */
  constructor(clients: readonly QuorateClient[], caller: RoundRobinCaller, agedCounter: string) {
    this.#client = clients[0] ?? assert.fail();
    this.#watching = this.#attempt('watch', () => this.#watch());
    this.#loops = clients.flatMap((client, index) => [
      ...registers.map((key) => this.#repeat('cas', () => this.#swap(client, `${index}`, key))),
      this.#repeat('ttl', () => this.#expire(client)),
      this.#repeat('list', () => this.#list(client, `listed/${index}/`)),
      this.#repeat('lock', () => client.lock('job', (lock) => this.#hold(lock))),
    ]);
    this.#loops.push(this.#repeat('aged', () => this.#increment(agedCounter)));
    for (let index = 0; index < 3; index++) {
      this.#loops.push(this.#repeat('shared', () => this.#incrementShared(caller)));
      const lock = () => caller.lock('job', (lock) => this.#hold(lock));
      this.#loops.push(this.#repeat('lock service', lock));
    }
  }

  /** Waits until every kind of call has run several more times. */
  async progress(): Promise<void> {
    const count = (kind: string) => this.attempts.get(kind) ?? 0;
    const targets = Object.entries({ cas: 20, ttl: 4, list: 4, lock: 4, aged: 2, shared: 20 }).map(
      ([kind, more]) => [kind, count(kind) + more] as const,
    );
    await until(
      `traffic while ${this.phase}`,
      () => targets.every(([kind, target]) => count(kind) >= target),
      60_000,
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#watchAbort.abort();
    await Promise.all([...this.#loops, this.#watching]);
  }

  /** Ends the writes and checks everything that the clients saw. */
  async verify(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    for (const key of registers) {
      const { version } = await this.#read(this.#client, 'final', key);
      await until(
        `the watch has the last write of ${key}`,
        () => this.#watched.get(key) === version,
      );
      const verdict = linearizabilityOf(this.#history.filter((call) => call.key === key));
      assert.deepEqual(verdict, { kind: 'linearizable' });
    }
    const { versions, uncertain } = this.#shared;
    const extra = (await this.#client.increment('shared', 0)).value - versions.size;
    assert.ok(extra >= 0 && extra <= uncertain, `the shared counter is off by ${extra}`);
    assert.deepEqual(this.#violations, []);
  }

  async #repeat(kind: string, step: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await this.#attempt(kind, step);
      await sleep(20);
    }
  }

  async #attempt(kind: string, step: () => Promise<void>): Promise<void> {
    const { phase } = this;
    try {
      await step();
    } catch (error: unknown) {
      const { code = '', message = '' } = error as Partial<QuorateError>;
      if (error instanceof assert.AssertionError)
        this.#violations.push(`${kind}, ${phase}: ${message}`);
      else this.failures.push({ kind, phase, code, message });
    }
    this.attempts.set(kind, (this.attempts.get(kind) ?? 0) + 1);
  }

  async #read(client: QuorateClient, name: string, key: string) {
    const record = this.#begin(name, key);
    const entry = await client.view(text).getEntry(key);
    record({ kind: 'get', outcome: 'ok', text: entry.value });
    return entry;
  }

  async #swap(client: QuorateClient, name: string, key: string): Promise<void> {
    const { value, version } = await this.#read(client, name, key);
    const condition = value === undefined ? ({ ifAbsent: true } as const) : { ifVersion: version };
    const put = { kind: 'put', text: `${++this.#sequence}`, replaced: { text: value } } as const;
    const record = this.#begin(name, key);
    try {
      const result = await client.view(text).put(key, put.text, condition);
      record({
        outcome: 'ok',
        ...(result.applied ? put : { kind: 'get', text: result.current.value }),
      });
    } catch (error: unknown) {
      record({ ...put, outcome: 'uncertain' });
      throw error;
    }
  }

  #begin(client: string, key: string) {
    const call = { client, key, level: 'QUORUM', version: '', startMs: performance.now() } as const;
    return (result: Pick<Call, 'kind' | 'outcome' | 'text' | 'replaced'>) =>
      this.#history.push({ ...call, ...result, endMs: performance.now() });
  }

  async #expire(client: QuorateClient): Promise<void> {
    const key = `session/${++this.#sequence}`;
    await client.put(key, 'live', { ttlMs: 600_000 });
    assert.equal(await client.get(key), 'live');
    await client.put(key, 'expiring', { ttlMs: 50 });
    const { expireTimeMs = 0 } = await client.getEntry(key);
    await sleep(Math.max(0, Math.min(1_000, expireTimeMs + 20 - Date.now())));
    assert.equal(await client.get(key), undefined);
  }

  async #list(client: QuorateClient, prefix: string): Promise<void> {
    const value = `${++this.#sequence}`;
    const written = ['a', 'b'].map((name) => [prefix + name, value] as const);
    await Promise.all(written.map(([key]) => client.put(key, value)));
    const listed = await Array.fromAsync(client.list({ prefix }));
    assert.deepEqual(
      listed.map((entry) => [entry.key, entry.value]),
      written,
    );
  }

  async #hold({ token }: { token: string }): Promise<void> {
    assert.ok(!this.#isLockHeld, 'the lock has two holders');
    assert.ok(token > this.#fencingToken, 'the fencing token did not grow');
    [this.#isLockHeld, this.#fencingToken] = [true, token];
    await sleep(10);
    this.#isLockHeld = false;
  }

  /** A call to a node that is restarting may fail. */
  async #incrementShared(caller: RoundRobinCaller): Promise<void> {
    const result = await caller.increment('shared').catch(QuorateError.from);
    if (typeof result !== 'string') {
      if (result.mayHaveApplied) this.#shared.uncertain++;
      if (!['CONNECTION_FAILED', 'NODE_NOT_READY'].includes(result.code)) throw result;
      return;
    }
    assert.ok(!this.#shared.versions.has(result), 'two increments have one version');
    this.#shared.versions.add(result);
  }

  /** The only writer of its counter, so the sum grows by one plus any earlier failed increments. */
  async #increment(key: string): Promise<void> {
    this.#uncertain++;
    const { value } = await this.#client.increment(key, 1, { timeoutMs: 2_000 });
    const added = value - this.#counted;
    assert.ok(added >= 1 && added <= this.#uncertain, `${this.#counted} was followed by ${value}`);
    this.#uncertain -= added;
    this.#counted = value;
  }

  async #watch(): Promise<void> {
    const { signal } = this.#watchAbort;
    for await (const change of this.#client.watch({ prefix: 'cas/' }, { signal })) {
      assert.notEqual(change.type, 'delete');
      if (change.type !== 'put') continue;
      assert.ok(change.version >= (this.#watched.get(change.key) ?? ''), 'the watch went back');
      this.#watched.set(change.key, change.version);
    }
  }
}
