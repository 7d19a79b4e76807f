import assert from 'node:assert/strict';
import { encodeText } from '../../../src/base/bytes.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { shortValueBytesMax } from '../../../src/model/versioned-value.ts';
import { type SimulatedCluster, textOf } from '../../support/simulated-cluster.ts';
import { expiryGraceMs } from '../checkers/expiry.ts';

interface Session {
  readonly value: string;
  readonly expiresAtMs: number;
}

const minuteMs = 60_000;

/** The data of a few services, with a model of what the cluster must hold. Steps throw on a mismatch. */
export class AgedWorkload {
  readonly config = new Map<string, string>();
  readonly #sessions = new Map<string, Session>();
  readonly #counters = new Map<string, number>();
  readonly #cluster: SimulatedCluster;
  readonly #client: QuorateClient;
  #sequence = 0;

  constructor(cluster: SimulatedCluster, client: QuorateClient) {
    this.#cluster = cluster;
    this.#client = client;
  }

  /** Starts a session, and sometimes logs another one out. */
  async useSessions(): Promise<void> {
    const { random, time } = this.#cluster;
    const key = `session/${this.#sequence++}`;
    const value = key.padEnd(random.pick([100, 100, 2 * shortValueBytesMax]), '.');
    const ttlMs = random.pick([0.1, 1, 30, 1_440]) * minuteMs;
    await this.#client.put(key, value, { ttlMs });
    this.#sessions.set(key, { value, expiresAtMs: time.nowMs + ttlMs });
    if (random.fraction() > 0.2) return;
    const loggedOut = random.pick([...this.#sessions.keys()]);
    await this.#client.delete(loggedOut);
    this.#sessions.delete(loggedOut);
  }

  /** Increments a counter through the client, then again with a request that is sent twice. */
  async count(): Promise<void> {
    const cluster = this.#cluster;
    const key = `counter/${cluster.random.below(8)}`;
    const before = this.#counters.get(key) ?? 0;
    assert.equal((await this.#client.increment(key)).value, before + 1, key);
    const change = { kind: 'add', by: 1n } as const;
    const options = { key: encodeText(key), requestId: `request${this.#sequence++}` };
    for (const attempt of ['first try', 'retry']) {
      const node = cluster.random.pick(cluster.names.filter((name) => cluster.isUp(name)));
      const result = await cluster.startWriteIf(node, 0, change, options);
      assert.ok(result.isApplied && result.record.value);
      assert.equal(textOf(result.record.value), `${before + 2}`, `${key} after the ${attempt}`);
    }
    this.#counters.set(key, before + 2);
  }

  /** Reads a setting, and on rare occasions changes it with CAS or deletes it. */
  async configure(): Promise<void> {
    const { random } = this.#cluster;
    const key = `config/${random.below(6)}`;
    assert.equal(await this.#client.get(key), this.config.get(key), key);
    const choice = random.fraction();
    if (choice < 0.02) {
      await this.#client.delete(key);
      this.config.delete(key);
    } else if (choice < 0.1) {
      const value = `revision ${this.#sequence++}`;
      await this.#client.update(key, () => value);
      this.config.set(key, value);
    }
  }

  /** Checks that a list or a watch shows exactly the live sessions. */
  checkSessions(seen: ReadonlyMap<string, unknown>): void {
    const { nowMs } = this.#cluster.time;
    for (const [key, { value, expiresAtMs }] of this.#sessions) {
      if (expiresAtMs < nowMs - expiryGraceMs) this.#sessions.delete(key);
      else if (expiresAtMs > nowMs + expiryGraceMs)
        assert.equal(seen.get(key), value, `${key} is live`);
    }
    for (const key of seen.keys()) assert.ok(this.#sessions.has(key), `${key} has ended`);
  }
}
