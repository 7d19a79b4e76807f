import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { rangeOfKey, rangeOfPrefix } from '../../../../src/model/key-range.ts';
import type { Version } from '../../../../src/model/version.ts';
import type {
  ChangePosition,
  ChangesReply,
  SavedChanges,
} from '../../../../src/server/protocol/watch-messages.ts';
import { RecentChanges } from '../../../../src/server/replica/recent-changes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { versionAt } from '../../model/samples.ts';

describe('RecentChanges', () => {
  let time: SimulatedTime;
  let changes: RecentChanges;
  let held: Map<string, Version>;
  let start: ChangePosition;
  let doubted: string;

  beforeEach(async () => {
    time = new SimulatedTime();
    held = new Map();
    doubted = '';
    boot(5n);
    start = (await ask('', undefined)).position;
  });

  const boot = (incarnation: bigint, saved?: SavedChanges) => {
    const versionOf = (key: Uint8Array) => held.get(Buffer.from(key).toString());
    changes = new RecentChanges({
      clock: new SimulatedHost(time),
      storage: {
        newestVersionOf: versionOf,
        versionOf,
        proposals: { isDoubted: (key) => doubted === Buffer.from(key).toString() },
      },
      incarnation,
      saved,
    });
  };

  const store = (key: string, number: number) => {
    held.set(key, versionAt(number));
    changes.note(encodeText(key), versionAt(number));
  };
  const ask = async (prefix: string, since: ChangePosition | undefined, isLongPoll = false) => {
    const { start: key, end } = rangeOfPrefix(encodeText(prefix));
    return changes.handle({ operation: 'watch', key, end, since, isLongPoll });
  };
  const told = ({ changes: keyed }: ChangesReply) =>
    keyed.map(({ key }) => Buffer.from(key).toString());

  it('reports each key of a range that changed since a position, once', async () => {
    store('a:1', 1);
    store('b:1', 2);
    store('a:1', 3);
    const reply = await ask('a:', start, true);
    assert.deepEqual([told(reply), reply.isComplete], [['a:1'], true]);
    assert.deepEqual(told(await ask('a:', reply.position)), []);
  });

  it('omits a key that may be stale after a restart', async () => {
    store('a', 1);
    store('b', 2);
    doubted = 'a';
    assert.deepEqual(told(await ask('', start, true)), ['b']);
  });

  it('holds a long poll until a key in its range changes', async () => {
    const question = ask('a:', start, true);
    let isAnswered = false;
    void question.then(() => {
      isAnswered = true;
    });
    store('b:1', 1);
    store('a', 2);
    await time.advance(1_000);
    assert.equal(isAnswered, false);
    store('a:2', 3);
    assert.deepEqual(told(await time.settle(question, 1)), ['a:2']);
  });

  it('holds a long poll for one key until that key changes', async () => {
    const { start: key, end } = rangeOfKey(encodeText('a'));
    const question = { operation: 'watch', key, end, since: start, isLongPoll: true } as const;
    const answer = Promise.resolve(changes.handle(question));
    store('ab', 1);
    store('a', 2);
    assert.deepEqual(told(await time.settle(answer, 1)), ['a']);
  });

  it('completes an idle long poll with the current position', async () => {
    const question = ask('a:', start, true);
    store('b:1', 1);
    const reply = await time.settle(question, 20_000);
    assert.deepEqual([told(reply), reply.position.number], [[], start.number + 1]);
  });

  it('omits overwritten versions, except in a catch-up poll', async () => {
    changes.note(encodeText('a:1'), versionAt(1));
    held.set('a:1', versionAt(2));
    assert.deepEqual(told(await time.settle(ask('a:', start, true), 20_000)), []);
    assert.deepEqual(told(await ask('a:', start)), ['a:1']);
  });

  it('reports a position that is no longer in the log', async () => {
    const { position } = await ask('', start);
    assert.equal((await ask('', { ...position, runId: 6n })).isComplete, false);
    assert.equal((await ask('', { ...position, number: position.number + 1 })).isComplete, false);
    for (let number = 0; number <= 128 * 1024; number++) store('x', number);
    assert.equal((await ask('', position)).isComplete, false);
    const question = ask('a', (await ask('', undefined)).position, true);
    changes.forget();
    store('a', 1);
    assert.equal((await time.settle(question)).isComplete, false);
  });

  it('resumes a saved log, but rejects positions from a divergent run', async () => {
    store('a', 1);
    const saved = { ...changes.save(), entries: [...changes.save().entries] };
    boot(6n, saved);
    store('b', 2);
    const { position } = await ask('', start);
    boot(7n, changes.save());
    assert.deepEqual(told(await ask('', start, true)), ['a', 'b']);
    assert.equal((await ask('', position)).isComplete, true);
    boot(8n, saved);
    store('c', 3);
    assert.deepEqual(told(await ask('', start)), ['a', 'c']);
    assert.equal((await ask('', position)).isComplete, false);
    assert.equal((await ask('', { ...start, number: 2 })).isComplete, false);
    changes.forget();
    assert.equal((await ask('', { ...start, number: 1 })).isComplete, false);
  });

  it('includes in a catch-up poll a record that is readable but not yet logged', async () => {
    changes.expect(time.sleep(50).then(() => store('a', 1)));
    assert.deepEqual(told(await time.settle(ask('', start))), ['a']);
  });

  it('paginates a large result', async () => {
    for (let number = 0; number < 3_000; number++) store(`a:${number}`, number);
    const seen: string[] = [];
    for (let since = start, hasMore = true; hasMore;) {
      const reply = await ask('a:', since);
      seen.push(...told(reply));
      ({ hasMore, position: since } = reply);
    }
    assert.equal(new Set(seen).size, 3_000);
    assert.equal(seen.length, 3_000);
  });
});
