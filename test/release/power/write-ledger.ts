/** Makes every kind of write, and remembers which values each key may have afterwards. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type QuorateClient, QuorateError } from '../../../src/client/index.ts';
import { until } from '../../support/processes.ts';

/** Writes one key, or keys that start with it, which no other workload uses. It ends at its first failed call. */
type Workload = (client: QuorateClient, key: string, signal: AbortSignal) => Promise<void>;

/** Values of this size bypass the journal. */
const largeBytes = 150_000;

export class WriteLedger {
  readonly acknowledged = { put: 0, delete: 0, cas: 0, increment: 0, transaction: 0 };
  /** Each key's last acknowledged value, followed by that of a write with an unknown outcome. */
  readonly #allowed = new Map<string, readonly (string | undefined)[]>();
  /** Keys that only transactions write, always with the same value. */
  readonly #groups: (readonly string[])[] = [];
  #sequence = 0;

  /** Waits until every kind of write succeeds, and keeps writing while `action` runs. Closes the client. */
  async writeDuring(client: QuorateClient, action: () => Promise<void>): Promise<void> {
    const stopping = new AbortController();
    const { signal } = stopping;
    const before = Object.values(this.acknowledged);
    const workloads = [
      ...Array<Workload>(24).fill(this.#putOnce),
      this.#putLarge,
      this.#swap,
      this.#swap,
      this.#count,
      this.#count,
      ...Array<Workload>(4).fill(this.#transact),
    ];
    const callers = workloads.map(async (workload) => {
      while (!signal.aborted) {
        await workload(client, `key${this.#sequence++}`, signal).catch((error: unknown) => {
          if (!(error instanceof QuorateError)) throw error;
          return sleep(200);
        });
      }
    });
    try {
      const hasGrown = (count: number, index: number) => count > (before[index] ?? 0) + 10;
      await until(
        () =>
          `every kind of write succeeds: ${before} grew to ${JSON.stringify(this.acknowledged)}`,
        () => Object.values(this.acknowledged).every(hasGrown),
        40_000,
      );
      await action();
    } finally {
      stopping.abort();
      await Promise.all([...callers, client.close()]);
    }
  }

  /** Lists all keys at QUORUM, and closes the client. @throws AssertionError if a write is lost or half applied. */
  async verify(client: QuorateClient): Promise<void> {
    const found = new Map<unknown, string>();
    try {
      for await (const { key, value } of client.list({ prefix: 'key' }))
        found.set(key, String(value));
    } finally {
      await client.close();
    }
    const lost = [...this.#allowed]
      .filter(([key, values]) => !values.includes(found.get(key)))
      .map(([key, [value]]) => `${key} is ${found.get(key)?.trim()}, not ${value?.trim()}`);
    assert.ok(
      lost.length === 0,
      `${lost.length} acknowledged writes are lost: ${lost.slice(0, 5).join('; ')}`,
    );
    const torn = this.#groups.filter((keys) => new Set(keys.map((key) => found.get(key))).size > 1);
    assert.deepEqual(torn, [], 'transactions are half applied');
    // A write with an unknown outcome must not disappear once a read has returned it.
    for (const [key, [, ...uncertain]] of this.#allowed) {
      if (uncertain.includes(found.get(key))) this.#allowed.set(key, uncertain);
    }
  }

  readonly #putOnce: Workload = async (client, key, signal) => {
    const sequence = this.#sequence;
    const value = String(sequence).padEnd(sequence % 20 === 0 ? 9_000 : 50);
    await this.#track('put', key, value, client.put(key, value, { signal }));
    if (sequence % 3 === 0)
      await this.#track('delete', key, undefined, client.delete(key, { signal }));
  };

  readonly #putLarge: Workload = async (client, key, signal) => {
    for (let count = 0; ; count++) {
      const value = String(count).padEnd(largeBytes);
      await this.#track('put', key, value, client.put(key, value, { signal }));
      await sleep(700);
    }
  };

  readonly #swap: Workload = async (client, key, signal) => {
    let { version } = await this.#track('put', key, '0', client.put(key, '0', { signal }));
    for (let count = 1; ; count++) {
      const write = client.put(key, String(count), { ifVersion: version, signal });
      const result = await this.#track('cas', key, String(count), write);
      assert.ok(result.applied, `${key} no longer has its acknowledged version`);
      version = result.version;
    }
  };

  readonly #count: Workload = async (client, key, signal) => {
    for (let sum = 1; ; sum++) {
      await this.#track('increment', key, String(sum), client.increment(key, 1, { signal }));
    }
  };

  /** Creates, replaces and deletes a group of keys. */
  readonly #transact: Workload = async (client, prefix, signal) => {
    const keys = ['a', 'b', 'c'].map((name) => `${prefix}/${name}`);
    this.#groups.push(keys);
    for (let count = 1; ; count++) {
      const value = count % 5 === 0 ? undefined : String(count);
      const write = value === undefined ? ({ delete: true } as const) : { put: value };
      const steps = keys.map((key) => ({ key, ...write }));
      await this.#track('transaction', keys, value, client.transact(steps, { signal }));
    }
  };

  async #track<Result>(
    kind: keyof WriteLedger['acknowledged'],
    written: string | readonly string[],
    value: string | undefined,
    write: Promise<Result>,
  ): Promise<Result> {
    const keys = [written].flat();
    for (const key of keys) this.#allowed.set(key, [this.#allowed.get(key)?.[0], value]);
    const result = await write;
    for (const key of keys) this.#allowed.set(key, [value]);
    this.acknowledged[kind]++;
    return result;
  }
}
