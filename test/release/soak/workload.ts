import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { until } from '../../support/processes.ts';
import { type CallLog, WrongResult } from './call-log.ts';
import type { Counter } from './verdict.ts';

const leaderTtlMs = 10_000;
const waitMsMax = 10_000;
const sparseKeysMax = 20_000;
/** Small enough to be allocated from the buffer pool of every supported Node.js. */
const filler = Buffer.alloc(3_000);
const fillerKeys = Array.from({ length: 8 }, (_, index) => `sparse:filler:${index}`);

/**
 * Web sessions, long-lived counters, expiring keys, locks, a contested leadership, mirrors, and
 * sparse changes that caches, a mirror and paused watches keep.
 */
export class Workload {
  readonly counters: readonly Counter[] = Array.from({ length: 8 }, (_, index) => ({
    key: `counter:${index}`,
    acknowledged: 0,
    uncertain: 0,
  }));
  readonly #client: QuorateClient;
  readonly #calls: CallLog;
  readonly #serviceUrl: string;
  readonly #stopping = new AbortController();
  readonly #tasks: Promise<unknown>[] = [];
  #leadership: AbortSignal | undefined;
  #session: { readonly user: string; readonly cookie: string } | undefined;

  constructor(client: QuorateClient, calls: CallLog, serviceUrl: string) {
    this.#client = client;
    this.#calls = calls;
    this.#serviceUrl = serviceUrl;
  }

  /** @param load multiplies the rate of every operation. */
  async start(load: number): Promise<void> {
    const client = this.#client;
    const mirror = client.mirror<number>('setting:');
    const sparse = client.mirror('sparse:key:');
    await Promise.all([mirror.ready, sparse.ready]);
    await this.#login(0);
    const every = (ms: number, operation: string, call: (turn: number) => Promise<unknown>) =>
      this.#tasks.push(this.#repeat(ms / load, operation, call));
    this.#tasks.push(this.#campaign(), this.#campaign());
    for (const counter of this.counters) every(2_000, 'increment', () => this.#increment(counter));
    every(2_000, 'web login', (turn) => this.#login(turn));
    every(500, 'web session', () => this.#readSession());
    // These keys reach every token, so tombstone GC also runs on the counters' tokens.
    every(250, 'put with TTL', (turn) => client.put(`brief:${turn}`, turn, { ttlMs: 5_000 }));
    every(1_000, 'get', (turn) => client.get(`brief:${turn}`));
    every(5_000, 'delete', (turn) => client.delete(`brief:${turn}`));
    every(2_000, 'lock', () =>
      client.lock('job', { ttlMs: 5_000, signal: AbortSignal.timeout(waitMsMax) }, () => undefined),
    );
    every(5_000, 'runOnce', async (turn) => {
      const { ran } = await client.runOnce(`job:${turn}`, () => undefined);
      if (!ran) throw new WrongResult('a new job did not run');
    });
    every(5_000, 'mirror', async (turn) => {
      await client.put('setting:turn', turn);
      await until('the mirror is current', () => mirror.get('setting:turn') === turn, waitMsMax);
    });
    every(500, 'sparse change', async (turn) => {
      const key = `sparse:key:${turn % sparseKeysMax}`;
      await client.put(key, Buffer.alloc(100), { ifAbsent: true });
      // This traffic puts each change into another block of the pool, which a leak retains whole.
      await Promise.all(fillerKeys.map((each) => client.put(each, filler)));
      await until('the sparse change is mirrored', () => sparse.get(key) !== undefined, waitMsMax);
    });
    every(5_000, 'leader', () =>
      until('there is a leader', () => this.#leadership?.aborted === false, 2 * leaderTtlMs),
    );
  }

  /** Opens a watch of the sparse changes and stops reading it, so that its node buffers them. */
  async pauseWatch(): Promise<void> {
    const { signal } = this.#stopping;
    const watch = this.#client.watch({ prefix: 'sparse:' }, { signal });
    await watch[Symbol.asyncIterator]().next();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#tasks);
  }

  async #repeat(
    everyMs: number,
    operation: string,
    call: (turn: number) => Promise<unknown>,
  ): Promise<void> {
    for (let turn = 1; !this.#stopping.signal.aborted; turn++) {
      await Promise.all([this.#calls.record(operation, () => call(turn)), sleep(everyMs)]);
    }
  }

  async #increment(counter: Counter): Promise<void> {
    try {
      await this.#client.increment(counter.key);
      counter.acknowledged++;
    } catch (error: unknown) {
      if (QuorateError.from(error).mayHaveApplied) counter.uncertain++;
      throw error;
    }
  }

  async #campaign(): Promise<void> {
    const { signal } = this.#stopping;
    const lead = async (lost: AbortSignal) => {
      if (this.#leadership?.aborted === false)
        this.#calls.fail('leader', new WrongResult('two leaders'));
      this.#leadership = lost;
      if (!lost.aborted) await once(lost, 'abort');
      // The renewals that failed began up to one TTL earlier.
      if (!signal.aborted) this.#calls.fail('leader', lost.reason, performance.now() - leaderTtlMs);
    };
    await this.#client
      .lead('soak', { ttlMs: leaderTtlMs, signal }, lead)
      .catch((error: unknown) => this.#calls.fail('leader', new WrongResult(`gave up: ${error}`)));
  }

  async #login(turn: number): Promise<void> {
    const user = `user${turn}`;
    const { headers } = await this.#request(`/login/${user}`, { method: 'POST' });
    this.#session = { user, cookie: headers.get('set-cookie')?.split(';')[0] ?? '' };
  }

  async #readSession(): Promise<void> {
    const { user, cookie = '' } = this.#session ?? {};
    const { body } = await this.#request('/me', { headers: { cookie } });
    if (JSON.parse(body) !== user) throw new WrongResult('the session names another user');
  }

  async #request(path: string, init: RequestInit): Promise<{ headers: Headers; body: string }> {
    const response = await fetch(this.#serviceUrl + path, {
      ...init,
      signal: AbortSignal.timeout(waitMsMax),
    });
    const { headers, status } = response;
    const body = await response.text();
    if (status === 401) throw new WrongResult('a session was lost');
    if (!response.ok) throw new Error(`HTTP ${status}`);
    // The service admits requests when its rate limit store fails, but omits this header.
    if (!headers.has('x-ratelimit-remaining')) throw new Error('the rate limit store failed');
    return { headers, body };
  }
}
