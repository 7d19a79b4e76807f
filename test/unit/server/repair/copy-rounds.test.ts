import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { Ring } from '../../../../src/model/ring.ts';
import { allTokens, TokenSet } from '../../../../src/model/token-set.ts';
import { clockAtMs, type Version } from '../../../../src/model/version.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

const keyCount = 10_000;
const replicas = ['replica0', 'replica1', 'replica2'] as const;
const keyOf = (index: number) => encodeText(`key${String(index).padStart(5, '0')}`);

/** Three replicas hold the same 5,000 keys; the first pulls from the others. */
describe('CopyRounds', () => {
  let cluster: SimulatedCluster;
  let questions: number;
  let ended = 0;

  beforeEach(async () => {
    cluster = await SimulatedCluster.start({
      mode: 'NONE',
      nodes: 3,
      partitioner: hashPartitioner,
    });
    const records = Array.from({ length: keyCount }, (_, index) => ({
      key: keyOf(index),
      record: recordAt(-100, 'old'),
    }));
    for (const node of replicas) {
      await cluster.time.settle(cluster.engine(node).parts.storage.applyBatch(records));
    }
    questions = 0;
    for (const node of replicas.slice(1)) {
      const { storage } = cluster.engine(node).parts;
      const isUnsettled = storage.isUnsettled.bind(storage);
      // Called once per digest.
      storage.isUnsettled = (range) => {
        questions++;
        return isUnsettled(range);
      };
    }
  });

  const recordAt = (ms: number, text: string) => {
    const clock = clockAtMs(cluster.host('replica1').realtimeMs() + ms);
    const version: Version = { clock, node: 'replica1' };
    return { version, value: { kind: 'text', bytes: encodeText(text) } } as const;
  };
  const want = (round: bigint) =>
    cluster.engine('replica0').parts.streamer.want(round, TokenSet.of([5]));
  const untilDone = async (round: bigint) => {
    for (let ms = 0; ms < 20_000; ms++) {
      if (want(round)) return;
      await cluster.time.advance(1);
    }
    assert.fail('the round is never done');
  };
  const held = (index: number) => {
    const value = cluster.engine('replica0').parts.storage.get(keyOf(index))?.value;
    return value && Buffer.from(value.bytes).toString();
  };
  /** Runs until each source has received some digest requests. */
  const untilAsked = async (count: number) => {
    while (questions < 2 * count) await cluster.time.advance(1);
  };

  it('covers the keys that the scan passed before a round joined', async () => {
    want(1n);
    await untilAsked(2);
    await cluster.give('replica2', keyOf(7), recordAt(-1, 'new'));
    await cluster.give('replica1', keyOf(keyCount - 1), recordAt(-1, 'new'));
    assert.equal(want(2n), false);
    await untilDone(1n);
    assert.deepEqual([held(7), held(keyCount - 1)], ['old', 'new']);
    await untilDone(2n);
    assert.equal(held(7), 'new');
  });

  it('serves concurrent rounds with little more than one scan', async () => {
    want(9n);
    await untilDone(9n);
    const one = questions;
    questions = 0;
    want(1n);
    await untilAsked(1);
    for (const round of [2n, 3n, 4n]) want(round);
    for (const round of [1n, 2n, 3n, 4n]) await untilDone(round);
    assert.ok(questions <= one + 2 * 2, `${questions} questions, ${one} for one walk`);
  });

  it('counts as daily anti-entropy unless the replicas changed', async () => {
    const { streamer, antiEntropy, ring } = cluster.engine('replica0').parts;
    streamer.want(1n, allTokens);
    await untilAsked(2);
    const { places, epoch } = ring.current;
    const moved = places.map((place) => ({ ...place, changedAt: epoch + 1 }));
    await ring.adopt(new Ring({ ...ring.current, epoch: epoch + 1, places: moved }));
    await untilDone(1n);
    assert.equal(antiEntropy.lastMs, undefined);
    streamer.want(2n, allTokens);
    await untilDone(2n);
    assert.notEqual(antiEntropy.lastMs, undefined);
  });

  it('deliver all earlier writes to every node, also when they overlap', async () => {
    const random = new SeededRandom(7);
    const below = (limit: number) => Math.floor(random.fraction() * limit);
    const nodeAt = (index: number) => cluster.engine(replicas[index] ?? assert.fail());
    /** The newest record that any node has been given, by key. */
    const given = new Map<number, bigint>();
    const rounds: { id: bigint; node: number; before: ReadonlyMap<number, bigint> }[] = [];
    const tokens = TokenSet.of([5]);
    for (let step = 1; step <= 400; step++) {
      const chance = below(16);
      if (chance < 4) {
        const [index, record] = [below(keyCount), recordAt(0, `${step}`)];
        await cluster.give(replicas[below(3)] ?? assert.fail(), keyOf(index), record);
        given.set(index, record.version.clock);
      } else if (chance < 8 && rounds.length < 6) {
        const round = { id: BigInt(step), node: below(3), before: new Map(given) };
        rounds.push(round);
        nodeAt(round.node).parts.streamer.want(round.id, tokens);
      }
      await cluster.time.advance(below(20));
      for (const round of [...rounds]) {
        const { streamer, storage } = nodeAt(round.node).parts;
        if (!streamer.want(round.id, tokens)) continue;
        rounds.splice(rounds.indexOf(round), 1);
        for (const [index, clock] of round.before) {
          const held = storage.versionOf(keyOf(index))?.clock ?? 0n;
          assert.ok(held >= clock, `round ${round.id} lacks ${index}`);
        }
        ended++;
      }
    }
    assert.ok(ended > 10, `${ended} rounds`);
  });
});
