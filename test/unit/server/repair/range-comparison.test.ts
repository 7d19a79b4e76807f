import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { isWithin, type KeyRange } from '../../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../src/model/ring.ts';
import { allTokens } from '../../../../src/model/token-set.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import type { ReplicaDirectory } from '../../../../src/server/protocol/ports.ts';
import { refused } from '../../../../src/server/protocol/replica-messages.ts';
import { RangeComparison } from '../../../../src/server/repair/range-comparison.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { RangeDigests } from '../../../../src/server/storage/records/range-digests.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { fc } from '../../../support/fast-check.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { textRecord, versionAt } from '../../model/samples.ts';

const keyCount = 9_000;
const keyOf = (index: number) => encodeText(`key${String(index).padStart(6, '0')}`);
const ring = new Ring({
  epoch: 1,
  partitioner: hashPartitioner,
  replicationFactor: 2,
  owners: evenOwners(['a', 'b']),
});

/** Two replicas that hold 9,000 keys; the first compares itself with the second. */
describe('RangeComparison', () => {
  const clock = new SimulatedHost(new SimulatedTime());
  const context = { ...contextOf(clock, ring), gcThresholds: { gcThresholdOf: () => 0n } };
  let own: DurableStorage;
  let other: DurableStorage;
  let questions: number;
  let isThere: boolean;

  beforeEach(async () => {
    [own, other] = [0, 1].map(
      () => new DurableStorage(new MemoryTables({ clock: new SystemClock() })),
    ) as [DurableStorage, DurableStorage];
    questions = 0;
    isThere = true;
    const record = textRecord(versionAt(1));
    const records = Array.from({ length: keyCount }, (_, index) => ({ key: keyOf(index), record }));
    await Promise.all([own.applyBatch(records), other.applyBatch(records)]);
  });

  const comparison = () => {
    const digests = new RangeDigests({ ...context, storage: other });
    const replicas: ReplicaDirectory = {
      servesReads: () => true,
      takesWrites: () => true,
      distanceMs: () => 1,
      clientOf: () => ({
        hasCapacity: () => true,
        send: (request, _deadlineMs, onReply) => {
          questions++;
          assert.ok(request.operation === 'digest');
          const reply = { outcome: 'digested', digests: digests.make(request) } as const;
          onReply(isThere ? reply : refused('not-sent'));
        },
      }),
    };
    const init = { source: 'b', tokens: allTokens };
    return new RangeComparison({ ...context, storage: own, replicas }, init);
  };

  const differing = async () => {
    const compared = comparison();
    const found: KeyRange[] = [];
    for (let key: Uint8Array | undefined = new Uint8Array(); key !== undefined;) {
      const slice = await compared.next({ start: key, end: undefined });
      assert.ok(slice !== undefined);
      found.push(...slice.differing);
      key = slice.end;
    }
    return found;
  };

  it('requests one digest per 1,024 keys from an identical replica', async () => {
    assert.deepEqual([await differing(), questions], [[], 9]);
  });

  it('finds every missing or stale key on either side, within narrow ranges', async () => {
    const anyIndex = fc.oneof(
      fc.nat({ max: keyCount - 1 }),
      // Slice boundaries.
      fc.constantFrom(0, 127, 128, 1_023, 1_024, keyCount - 1, keyCount, keyCount + 1),
    );
    let version = 2;
    await fc.assert(
      fc.property(fc.array(anyIndex, { maxLength: 4 }), fc.boolean(), async (at, isOwn) => {
        const record = textRecord(versionAt(version++));
        const changed = at.map((index) => ({ key: keyOf(index), record }));
        await (isOwn ? own : other).applyBatch(changed);
        const ranges = await differing();
        for (const { key } of changed) assert.ok(ranges.some((range) => isWithin(key, range)));
        const size = (range: KeyRange) => other.keys(range, keyCount).length;
        const around = ranges.map(size).reduce((total, keys) => total + keys, 0);
        assert.ok(around <= 129 * changed.length, `${around} keys for ${changed.length}`);
        await (isOwn ? other : own).applyBatch(changed);
      }),
      // Random changes rarely hit two parts of one slice.
      { numRuns: 25, examples: [[[0, 1_000], true]] },
    );
  });

  it('reports the whole range if one replica is empty', async () => {
    own = new DurableStorage(new MemoryTables({ clock: new SystemClock() }));
    const [first, ...rest] = await differing();
    assert.deepEqual([first?.start.length, rest.at(-1)?.end], [0, undefined]);
    other = own;
    assert.deepEqual(await differing(), []);
  });

  it('reports inconclusive ranges as different, and fails if the peer does not respond', async () => {
    await other.markCorrupt([keyOf(5_000)]);
    const [range, ...rest] = await differing();
    assert.ok(range !== undefined && isWithin(keyOf(5_000), range) && rest.length === 0);
    isThere = false;
    assert.equal(await comparison().next({ start: new Uint8Array(), end: undefined }), undefined);
    assert.equal(await comparison().holdsSame({ start: new Uint8Array(), end: undefined }), false);
  });
});
