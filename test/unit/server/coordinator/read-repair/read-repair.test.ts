import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import type { RepairMode } from '../../../../../src/model/repair-mode.ts';
import type { TokenSet } from '../../../../../src/model/token-set.ts';
import { thresholdVersion } from '../../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import {
  type ReadFinding,
  ReadRepair,
} from '../../../../../src/server/coordinator/read-repair/read-repair.ts';
import type { ReplicaDirectory } from '../../../../../src/server/protocol/ports.ts';
import type { VersionDifference } from '../../../../../src/server/protocol/repair-messages.ts';
import { type ReplicaReply, refused } from '../../../../../src/server/protocol/replica-messages.ts';
import { contextOf } from '../../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';
import type { Asked } from '../scripted-replicas.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];
const [r2, r3] = [textRecord(v2, 'two'), textRecord(v3, 'three')];
const readable = ['a', 'b', 'c'];

describe('read repair', () => {
  let time: SimulatedTime;
  let asked: Asked[];
  let isWritable: boolean;
  let repair: ReadRepair;
  let marked: string[];
  let logged: unknown[];

  const create = (mode: RepairMode) => {
    marked = [];
    logged = [];
    time = new SimulatedTime();
    asked = [];
    isWritable = true;
    const replicas: ReplicaDirectory = {
      servesReads: () => true,
      takesWrites: () => isWritable,
      distanceMs: () => 0,
      clientOf: (node) => ({
        hasCapacity: () => true,
        send: (request, _deadlineMs, reply) => asked.push({ node, request, reply }),
      }),
    };
    const mark = async (node: string, tokens: TokenSet) =>
      void marked.push(`${node} ${tokens.tokens()}`);
    const context = contextOf(new SimulatedHost(time));
    const logger = { ...context.logger, info: (...line: unknown[]) => void logged.push(line) };
    repair = new ReadRepair({ ...context, logger, replicas, dirty: { mark }, mode });
  };
  beforeEach(() => create('READ-REPAIR'));

  /** Reports a read that found r2 at a and had no reply from c. */
  const found = (key = 7, change: Partial<ReadFinding> = {}) =>
    repair.repair({
      key: numberKey(key),
      newest: r2,
      holder: 'a',
      stale: [],
      unheard: ['c'],
      readable,
      ...change,
    });
  const take = () => asked.splice(0);
  const takeOne = (node: string, operation: string): Asked => {
    const [only, ...others] = take();
    assert.ok(only);
    assert.deepEqual([only.node, only.request.operation], [node, operation]);
    assert.deepEqual(others, []);
    return only;
  };
  const shown = () => take().map(({ node, request }) => `${node} ${request.operation}`);
  const compared = (...differences: readonly VersionDifference[]): ReplicaReply => {
    return { outcome: 'compared', differences };
  };
  const ok = (record: VersionedValue | undefined): ReplicaReply => {
    return { outcome: 'ok', version: record?.version, record, clockMs: 0 };
  };

  it('batches 100 ms of comparisons per replica, and repairs nothing if they match', async () => {
    for (const key of [1, 2, 3]) found(key);
    await time.advance(99);
    assert.deepEqual(take(), []);
    await time.advance(1);
    const { request, reply } = takeOne('c', 'compare');
    assert.ok(request.operation === 'compare');
    assert.deepEqual(
      request.compared.map(({ key, version }) => [key[0], version]),
      [1, 2, 3].map((key) => [key, v2]),
    );
    reply(compared());
    await time.advance(10_000);
    assert.deepEqual(take(), []);
  });

  it('logs acknowledged repairs at most every 10 s per replica, without keys or values', async () => {
    const deliver = (node: string, reply = ok(r2)) => {
      found(7, { stale: [node], unheard: [] });
      takeOne(node, 'replicate').reply(reply);
    };
    deliver('b', refused('below-gc-threshold'));
    assert.equal(logged.length, 0);
    deliver('b');
    await time.advance(9_999);
    deliver('b');
    deliver('c');
    await time.advance(1);
    deliver('b');
    assert.deepEqual(logged, [
      ['read repair delivered', { target: 'b', total: 1 }],
      ['read repair delivered', { target: 'c', total: 1 }],
      ['read repair delivered', { target: 'b', total: 3 }],
    ]);
  });

  it('sends a full batch immediately', () => {
    for (let key = 0; key < 255; key++) found(key);
    assert.deepEqual(take(), []);
    found(255);
    takeOne('c', 'compare');
  });

  it('copies the record from its holder to a stale replica', async () => {
    found(1);
    found(2);
    await time.advance(100);
    takeOne('c', 'compare').reply(compared({ index: 1, version: v1 }));
    const fetch = takeOne('a', 'read-value');
    assert.ok('key' in fetch.request);
    assert.deepEqual(fetch.request.key, numberKey(2));
    fetch.reply(ok(r2));
    const { request } = takeOne('c', 'replicate');
    assert.ok(request.operation === 'replicate');
    assert.deepEqual([request.key, request.record], [numberKey(2), r2]);
  });

  it('sends nothing if the holder has lost the record', async () => {
    found();
    await time.advance(100);
    takeOne('c', 'compare').reply(compared({ index: 0, version: undefined }));
    takeOne('a', 'read-value').reply(ok(undefined));
    assert.deepEqual(take(), []);
  });

  it('repairs the other replicas from one that is ahead', async () => {
    found();
    await time.advance(100);
    takeOne('c', 'compare').reply(compared({ index: 0, version: v3 }));
    await time.advance(100);
    const [toA, toB, ...rest] = take();
    assert.ok(toA && toB && rest.length === 0);
    for (const { request } of [toA, toB]) {
      assert.ok(request.operation === 'compare');
      assert.deepEqual(
        request.compared.map(({ version }) => version),
        [v3],
      );
    }
    assert.deepEqual([toA.node, toB.node], ['a', 'b']);
    toB.reply(compared());
    toA.reply(compared({ index: 0, version: v2 }));
    takeOne('c', 'read-value').reply(ok(r3));
    takeOne('a', 'replicate');
  });

  it('discovers a record that the read missed', async () => {
    found(7, { newest: undefined, holder: undefined });
    await time.advance(100);
    takeOne('c', 'compare').reply(compared({ index: 0, version: v3 }));
    await time.advance(100);
    assert.deepEqual(shown(), ['a compare', 'b compare']);
  });

  it('sends a GC threshold without fetching a record', async () => {
    const version = thresholdVersion(9n);
    assert.ok(version);
    found(7, { newest: { version, value: undefined } });
    await time.advance(100);
    takeOne('c', 'compare').reply(compared({ index: 0, version: undefined }));
    const { request } = takeOne('c', 'replicate');
    assert.ok(request.operation === 'replicate');
    assert.deepEqual(request.record, { version, value: undefined });
  });

  it('immediately repairs replicas that replied with an older version', () => {
    found(7, { stale: ['b'], unheard: [] });
    const { request } = takeOne('b', 'replicate');
    assert.ok(request.operation === 'replicate');
    assert.deepEqual(request.record, r2);
    isWritable = false;
    found(7, { stale: ['b'], unheard: [] });
    assert.deepEqual(take(), []);
  });

  it('sheds work above 256 concurrent repairs or 4,096 comparisons per replica', async () => {
    for (let index = 0; index < 300; index++) found(7, { stale: ['b'], unheard: [] });
    const repairs = take();
    assert.equal(repairs.length, 256);
    repairs[0]?.reply(ok(r2));
    found(7, { stale: ['b'], unheard: [] });
    assert.equal(take().length, 1);

    for (let index = 0; index < 5_000; index++) {
      found(index % 256, { newest: textRecord(versionAt(index)) });
    }
    await time.advance(100);
    const comparisons = take();
    const keys = comparisons.map(({ request }) => 'compared' in request && request.compared.length);
    assert.deepEqual(
      keys,
      Array.from({ length: 16 }, () => 256),
    );
    for (const { reply } of comparisons) reply(refused('not-sent'));
    found();
    await time.advance(100);
    takeOne('c', 'compare');
  });

  const lost = refused('not-sent');
  const compareOne = async () => {
    found();
    await time.advance(100);
    return takeOne('c', 'compare');
  };
  const repairOne = () => found(7, { stale: ['c'], unheard: [] });
  const drops: readonly [keyof ReadRepair['dropped'], string, () => unknown][] = [
    ['repair', 'exceeds the budget', () => Array.from({ length: 257 }, repairOne)],
    [
      'repair',
      'is refused',
      () => {
        repairOne();
        takeOne('c', 'replicate').reply(lost);
      },
    ],
    [
      'repair',
      'is for a full replica',
      () => {
        isWritable = false;
        repairOne();
      },
    ],
    [
      'repair',
      'cannot fetch its record',
      async () => {
        (await compareOne()).reply(compared({ index: 0, version: v1 }));
        takeOne('a', 'read-value').reply(lost);
      },
    ],
    [
      'comparison',
      'exceeds the budget',
      () =>
        Array.from({ length: 4_097 }, (_, at) => found(7, { newest: textRecord(versionAt(at)) })),
    ],
    ['comparison', 'gets no reply', async () => (await compareOne()).reply(lost)],
    [
      'comparison',
      'is queued when the node stops',
      () => {
        found();
        repair.stop();
      },
    ],
  ];
  for (const [kind, cause, drop] of drops) {
    it(`counts a ${kind} that ${cause}, and marks its token unless hints cover it`, async () => {
      for (const mode of ['READ-REPAIR', 'BOTH'] as const) {
        create(mode);
        await drop();
        assert.deepEqual(repair.dropped, { repair: 0, comparison: 0, [kind]: 1 });
        // After a dropped comparison, any replica may be the stale one.
        const suspects = kind === 'repair' ? ['c 7'] : ['a 7', 'b 7', 'c 7'];
        assert.deepEqual(marked, kind === 'comparison' && mode === 'BOTH' ? [] : suspects);
      }
    });
  }

  it('marks nothing for a repair that is stored, or is below the GC threshold', () => {
    for (const reply of [ok(r2), refused('below-gc-threshold')]) {
      repairOne();
      takeOne('c', 'replicate').reply(reply);
    }
    assert.deepEqual(marked, []);
  });

  it('compares a key with the same version again only after a second', async () => {
    const isCompared = async (change: Partial<ReadFinding> = {}) => {
      found(7, change);
      await time.advance(100);
      const requests = take();
      for (const { reply } of requests) reply(compared());
      return requests.length > 0;
    };
    assert.ok(await isCompared());
    for (let ms = 0; ms < 900; ms += 100) assert.ok(!(await isCompared()));
    assert.ok(await isCompared({ newest: r3 }), 'a newer version is compared at once');
    assert.ok(await isCompared({ unheard: ['b'] }), 'replicas are tracked separately');
    let againMs = 900;
    for (; !(await isCompared({ newest: r3 })); againMs += 100);
    assert.ok(againMs >= 1_000 && againMs <= 3_000, `after ${againMs} ms`);
  });

  it('compares again after a difference, a lost reply or a reconnect', async () => {
    const compareOnce = async () => {
      found();
      await time.advance(100);
      return takeOne('c', 'compare').reply;
    };
    (await compareOnce())(compared({ index: 0, version: v1 }));
    takeOne('a', 'read-value').reply(refused('not-sent'));
    (await compareOnce())({ outcome: 'unknown', reason: 'link-broken' });
    (await compareOnce())(compared());
    repair.forget('c');
    (await compareOnce())(compared());
  });

  it('bounds the comparisons for a key that is written continuously', async () => {
    let comparisons = 0;
    const answer = () => {
      for (const { node, request, reply } of take()) {
        assert.ok('compared' in request, node);
        comparisons += request.compared.length;
        // All replicas have the newest version, which is a few milliseconds old.
        const held = versionAt(100 + Math.floor(time.nowMs / 20));
        reply(compared(...request.compared.map((_, index) => ({ index, version: held }))));
      }
    };
    found(7, { unheard: ['b', 'c'] });
    for (let ms = 0; ms < 5_000; ms += 5) {
      await time.advance(5);
      answer();
    }
    assert.ok(comparisons >= 4 && comparisons <= 6, `${comparisons} comparisons`);
  });

  it('ignores a reported difference for a key that was not compared', async () => {
    found();
    await time.advance(100);
    takeOne('c', 'compare').reply(compared({ index: 9, version: v1 }));
    assert.deepEqual(take(), []);
  });
});
