import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText, keyAfter } from '../../../../../src/base/bytes.ts';
import { allTokens, TokenSet } from '../../../../../src/model/token-set.ts';
import type { Version } from '../../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { DurableStorage } from '../../../../../src/server/storage/records/durable-storage.ts';
import { RangeDigests } from '../../../../../src/server/storage/records/range-digests.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf, ringOf } from '../../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';

const [v1, v2] = [versionAt(1), versionAt(2)];
const keyOf = (index: number) => encodeText(`key${String(index).padStart(4, '0')}`);
const [k1, k2, k3] = [keyOf(1), keyOf(2), keyOf(3)] as const;

class Replica {
  readonly gcThresholds = new Map<number, bigint>();
  readonly tables: MemoryTables;
  readonly storage: DurableStorage;
  readonly digests: RangeDigests;

  constructor() {
    const clock = new SimulatedHost(new SimulatedTime());
    this.tables = new MemoryTables({ clock: new SystemClock() });
    this.storage = new DurableStorage(this.tables);
    this.digests = new RangeDigests({
      ...contextOf(clock, ringOf('a', 'b', 'c')),
      storage: this.storage,
      gcThresholds: { gcThresholdOf: (token) => this.gcThresholds.get(token) ?? 0n },
    });
  }

  put(key: Uint8Array, record: VersionedValue) {
    return this.storage.applyBatch([{ key, record }]);
  }

  make(change: { tokens?: TokenSet; partKeys?: number; round?: bigint } = {}) {
    const { tokens = allTokens, partKeys = 4_096, round = 7n } = change;
    const range = { key: new Uint8Array(), end: undefined };
    const question = { operation: 'digest', ...range, tokens: tokens.toBytes(), partKeys } as const;
    return this.digests.make({ ...question, round });
  }

  sum(): bigint | undefined {
    return this.make()[0]?.sum;
  }
}

describe('RangeDigests', () => {
  let left: Replica;
  let right: Replica;

  beforeEach(async () => {
    left = new Replica();
    right = new Replica();
    for (const replica of [left, right]) {
      for (const key of [k1, k2]) await replica.put(key, textRecord(v1));
    }
  });

  it('match for equal keys and versions, regardless of write order', async () => {
    assert.equal(left.sum(), right.sum());
    await left.put(k1, textRecord(v2));
    await left.put(k3, textRecord(v1));
    await right.put(k3, textRecord(v1));
    assert.notEqual(left.sum(), right.sum());
    await right.put(k1, textRecord(v2));
    assert.equal(left.sum(), right.sum());
  });

  const others: readonly (readonly [string, Version])[] = [
    ['clock', { clock: v1.clock + 1n, node: v1.node }],
    ['node', { clock: v1.clock, node: `${v1.node}b` }],
    ['number', { clock: v1.clock, node: v1.node, number: 3 }],
  ];
  for (const [part, version] of others) {
    it(`differ where only the ${part} of a version does`, async () => {
      const origin = { madeAt: v1.clock, requestId: 'a', keyAbsentSince: undefined };
      const record = { ...textRecord(version), ...(version.number !== undefined && { origin }) };
      await left.put(k3, textRecord(v1));
      await right.put(k3, record);
      assert.notEqual(left.sum(), right.sum());
    });
  }

  it('differ if a key differs or is missing', async () => {
    await left.put(k3, textRecord(v1));
    assert.notEqual(left.sum(), right.sum());
    await right.put(keyOf(4), textRecord(v1));
    assert.notEqual(left.sum(), right.sum());
  });

  it('exclude only records deleted or expired below the GC threshold', async () => {
    const token = k3[0] ?? 0;
    await left.put(k3, { version: v1, value: undefined });
    assert.notEqual(left.sum(), right.sum());
    left.gcThresholds.set(token, v2.clock);
    assert.equal(left.sum(), right.sum(), 'a tombstone below the floor');
    const value = { kind: 'text', bytes: new Uint8Array(), expireTimeMs: 1 } as const;
    await left.put(k3, { version: v2, value });
    assert.notEqual(left.sum(), right.sum(), 'expired after the floor');
    left.gcThresholds.set(token, versionAt(3).clock);
    assert.equal(left.sum(), right.sum(), 'expired before the floor');
  });

  it('have no sum for a range with a corrupt or unapplied record', async () => {
    await left.storage.markCorrupt([k2]);
    assert.deepEqual(
      left.make({ partKeys: 1 }).map(({ sum }) => sum === undefined),
      [false, true, false],
    );
    const origin = { madeAt: v2.clock, requestId: 'a', keyAbsentSince: undefined };
    const record = { version: { ...v1, number: 1 }, value: undefined, origin };
    await right.storage.propose([{ key: k1, ballot: v2, record }]);
    await right.put(k1, record);
    assert.deepEqual(right.storage.versionOf(k1), record.version);
    assert.equal(right.sum(), undefined);
  });

  it('cover consecutive parts of a range, for the requested tokens only', async () => {
    const parts = left.make({ partKeys: 1 });
    assert.deepEqual(
      parts.map(({ end }) => end && Buffer.from(end)),
      [Buffer.from(keyAfter(k1)), Buffer.from(keyAfter(k2)), undefined],
    );
    assert.equal(left.make({ tokens: TokenSet.of([3]) })[0]?.sum, 0n);
    assert.notEqual(left.make({ round: 7n })[0]?.sum, left.make({ round: 8n })[0]?.sum);
  });

  it('scan a bounded number of keys per call', async () => {
    const keys = Array.from({ length: 5_000 }, (_, index) => keyOf(index));
    await left.storage.applyBatch(keys.map((key) => ({ key, record: textRecord(v2) })));
    const [first, ...rest] = left.make();
    assert.deepEqual(
      [Buffer.from(first?.end ?? []), rest],
      [Buffer.from(keyAfter(keyOf(1_023))), []],
    );
  });
});
