import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { ConditionalChange } from '../../../../src/model/request.ts';
import { skipUnlessLong } from '../../../support/long-suite.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const minuteMs = 60_000;
const everyMs = 1_000;

describe('a steady stream of short-lived keys', { skip: skipUnlessLong }, () => {
  it('uses about as many records after an hour as after 15 minutes', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, nodes: 3 });
    const { names, random, time } = cluster;
    const endMs = time.nowMs + 60 * minuteMs;
    const failures: string[] = [];
    let slowestMs = 0;
    const write = async (key: Uint8Array, change: ConditionalChange) => {
      const beganMs = time.nowMs;
      const { coordinator } = cluster.engine(random.pick(names)).parts;
      const request = { key, level: 'QUORUM', timeoutMs: 5_000, isExplained: false } as const;
      const result = await coordinator.writeIf({ ...request, change });
      slowestMs = Math.max(slowestMs, time.nowMs - beganMs);
      assert.ok(result.isApplied);
      return result.record;
    };
    /** Acquires a lock. Odd-numbered locks are released; the others expire. */
    const lock = async (number: number) => {
      const key = Buffer.from(`lock:${number}`);
      const value = textValue('x'.repeat(200));
      const condition = { kind: 'absent' } as const;
      const created = { kind: 'write', condition, value, ttlMs: 10_000 } as const;
      const { version } = await write(key, created);
      if (number % 2 === 0) return;
      await write(key, { ...created, condition: { kind: 'version', version }, value: undefined });
    };
    for (let number = 0, atMs = time.nowMs; atMs < endMs; number++, atMs += everyMs) {
      time.at(atMs, () => {
        lock(number).catch((error: unknown) => failures.push(QuorateError.from(error).message));
      });
    }
    const held: number[] = [];
    for (let minute = 0; minute < 60; minute++) {
      await time.advance(minuteMs);
      held.push(Math.max(...names.map((node) => cluster.engine(node).parts.storage.entryCount())));
    }
    assert.deepEqual(failures, []);
    assert.ok(slowestMs < 1_000, `a write took ${slowestMs} ms`);
    const early = Math.max(...held.slice(0, 15));
    const late = Math.max(...held.slice(15));
    assert.ok(late <= 1.2 * early, `records after each minute: ${held.join(' ')}`);
    assert.ok(late < (15 * minuteMs) / everyMs, `records after each minute: ${held.join(' ')}`);
    await time.advance(15 * minuteMs);
    const left = names.map((node) => cluster.engine(node).parts.storage.entryCount());
    assert.deepEqual(left, [0, 0, 0]);
  });
});
