import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { isWithin } from '../../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../src/model/ring.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import type { ReplicaDirectory } from '../../../../src/server/protocol/ports.ts';
import { refused } from '../../../../src/server/protocol/replica-messages.ts';
import { GroupComparison } from '../../../../src/server/repair/group-comparison.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { SharedDigests } from '../../../../src/server/storage/records/shared-digests.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { fc } from '../../../support/fast-check.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { textRecord, versionAt } from '../../model/samples.ts';

const keyCount = 6_000;
const indexes = Array.from({ length: keyCount }, (_, index) => index);
const keyOf = (index: number) => encodeText(`key${String(index).padStart(6, '0')}`);
const others = ['b', 'c', 'd'] as const;
const ring = new Ring({
  epoch: 1,
  partitioner: hashPartitioner,
  replicationFactor: 3,
  owners: evenOwners(['a', ...others]),
});

/** Each key is on three of four nodes; a compares itself with the others. */
describe('GroupComparison', () => {
  const clock = new SimulatedHost(new SimulatedTime());
  const context = { ...contextOf(clock, ring), gcThresholds: { gcThresholdOf: () => 0n } };
  let storages: ReadonlyMap<string, DurableStorage>;
  let digests: ReadonlyMap<string, SharedDigests>;
  /** The number of key scans. */
  let looks: number;
  let away: string | undefined;
  let questions: number;

  const storageOf = (node: string) => storages.get(node) ?? assert.fail();
  const isAt = (node: string, index: number) =>
    ring.holds(node, ring.partitioner.tokenOf(keyOf(index)));
  const give = (node: string, given: readonly number[], version = 1) => {
    const record = textRecord(versionAt(version));
    const held = given.filter((index) => isAt(node, index));
    return storageOf(node).applyBatch(held.map((index) => ({ key: keyOf(index), record })));
  };

  beforeEach(async () => {
    const newStorage = () => new DurableStorage(new MemoryTables({ clock: new SystemClock() }));
    storages = new Map(ring.nodes.map((node) => [node, newStorage()]));
    away = undefined;
    questions = 0;
    for (const node of ring.nodes) await give(node, indexes);
    restart();
  });

  /** Simulates a restart of all nodes. */
  const restart = () => {
    digests = new Map(
      [...storages].map(([node, storage]) => {
        const isUnsettled = storage.isUnsettled.bind(storage);
        const skim = storage.skim.bind(storage);
        const counting = {
          isUnsettled,
          skim: (...given: Parameters<typeof skim>) => {
            looks++;
            skim(...given);
          },
        };
        return [node, new SharedDigests({ ...context, storage: counting })];
      }),
    );
    looks = 0;
    questions = 0;
  };
  const digestsOf = (node: string) => digests.get(node) ?? assert.fail();

  const replicas: ReplicaDirectory = {
    servesReads: () => true,
    takesWrites: () => true,
    distanceMs: () => 1,
    clientOf: (node) => ({
      hasCapacity: () => true,
      send: (request, _deadlineMs, onReply) => {
        questions++;
        assert.ok(request.operation === 'digest');
        onReply(node === away ? refused('not-sent') : digestsOf(node).handle(request));
      },
    }),
  };
  const comparisonOf = (node: string) => {
    const sources = ring.nodes.filter((source) => source !== node);
    const sharedWith = (source: string) => ring.tokensHeld(node).common(ring.tokensHeld(source));
    const shared = new Map(sources.map((source) => [source, sharedWith(source)]));
    const own = { node, storage: storageOf(node), sharedDigests: digestsOf(node) };
    return new GroupComparison({ ...context, ...own, replicas }, shared);
  };
  const compare = async (comparison = comparisonOf('a')) => {
    const found: { start: Uint8Array; end: Uint8Array | undefined; node: string }[] = [];
    for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined;) {
      const slice = await comparison.next(start);
      if (slice === undefined) return undefined;
      const { end, differing } = slice;
      for (const node of differing) found.push({ start, end, node });
      start = end;
    }
    return found;
  };

  it('requests one digest per 1,024 to 4,096 local keys from identical replicas', async () => {
    assert.deepEqual(await compare(), []);
    const own = storageOf('a').entryCount();
    assert.ok(questions >= 3 * Math.ceil(own / 4_096) && questions <= 3 * Math.ceil(own / 1_024));
  });

  it('reports exactly the replicas and slices that differ', async () => {
    let version = 2;
    const anyNode = fc.constantFrom('a', ...others);
    await fc.assert(
      fc.property(anyNode, fc.nat({ max: keyCount }), async (changed, index) => {
        await give(changed, [index], ++version);
        const found = (await compare()) ?? assert.fail();
        const pairs = others.filter((node) => {
          const isShared = isAt('a', index) && isAt(node, index);
          return isShared && isAt(changed, index) && (changed === 'a' || changed === node);
        });
        assert.deepEqual(
          found.map(({ node }) => node),
          pairs,
        );
        for (const range of found) assert.ok(isWithin(keyOf(index), range));
        for (const node of ring.nodes) await give(node, [index], version);
      }),
      { numRuns: 30 },
    );
  });

  it('finds missing keys when one replica holds many more', async () => {
    storages = new Map([...storages, ['a', new DurableStorage(new MemoryTables({ clock }))]]);
    restart();
    const found = (await compare()) ?? assert.fail();
    assert.deepEqual([found[0]?.start.length, found.at(-1)?.end], [0, undefined]);
    for (const node of others) {
      const missing = indexes.filter((index) => isAt('a', index) && isAt(node, index));
      const isNamed = (index: number) =>
        found.some((range) => range.node === node && isWithin(keyOf(index), range));
      assert.ok(missing.every(isNamed));
    }
  });

  it('reports inconclusive slices as different, and fails if a peer does not respond', async () => {
    const index = indexes.find((one) => isAt('a', one) && isAt('c', one)) ?? 0;
    await storageOf('c').markCorrupt([keyOf(index)]);
    assert.deepEqual(
      (await compare())?.map(({ node }) => node),
      ['c'],
    );
    away = 'd';
    assert.equal(await compare(), undefined);
  });

  it('shares one scan per node among concurrent comparisons', async () => {
    const comparisons = ring.nodes.map(comparisonOf);
    // All comparisons start before the first reusable digest is computed.
    for (const comparison of comparisons) await comparison.next(new Uint8Array());
    looks = 0;
    for (const comparison of comparisons) assert.deepEqual(await compare(comparison), []);
    const entries = Math.max(...[...storages.values()].map((storage) => storage.entryCount()));
    assert.ok(looks <= ring.nodes.length * (Math.ceil(entries / 1_024) + 1), `${looks} looks`);
  });

  it('never reuses a digest from before the comparison began', async () => {
    const before = comparisonOf('b');
    await compare(before);
    await give('c', indexes, 2);
    const named = async (comparison: GroupComparison) => {
      return new Set((await compare(comparison))?.map(({ node }) => node));
    };
    assert.deepEqual(await named(comparisonOf('a')), new Set(['c']));
    assert.deepEqual(await named(comparisonOf('b')), new Set(['c']));
  });
});
