import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { Mirror, type MirrorChange } from '../../../../src/client/keys/mirror.ts';
import type { Change } from '../../../../src/client/keys/range-options.ts';
import { FakeResponses } from '../../../support/client/fake-answers.ts';
import { isRetained } from '../../../support/runtime/retained-bytes.ts';
import { nextUncaught } from '../../../support/runtime/uncaught.ts';
import {
  SeededRandom,
  SimulatedHost,
  SimulatedTime,
  settlePromises,
} from '../../../support/simulated-time.ts';

type Told = Change<string, Uint8Array>;

const put = (key: string, value: string, version: string): Told => ({
  type: 'put',
  key: Buffer.from(key),
  value,
  version,
  writeTimeMs: undefined,
  expireTimeMs: undefined,
});

/** A mirror whose watch events the test supplies. */
function mirrored() {
  const time = new SimulatedTime();
  const watches: FakeResponses<undefined, Told>[] = [];
  let onProblem: (problem: QuorateError | undefined) => void = () => undefined;
  const mirror = new Mirror<string>({
    clock: new SimulatedHost(time),
    random: new SeededRandom(1),
    watch: (signal, tell) => {
      onProblem = tell;
      const watch = new FakeResponses<undefined, Told>(undefined, signal);
      watches.push(watch);
      return watch;
    },
  });
  const changes: MirrorChange<string>[] = [];
  mirror.on('change', (change) => changes.push(change));
  const tell = async (...told: readonly Told[]) => {
    watches.at(-1)?.send(...told);
    await time.advance(1);
  };
  return {
    time,
    watches,
    mirror,
    changes,
    tell,
    say: (problem?: QuorateError): void => onProblem(problem),
  };
}

describe('a mirror', () => {
  it('loads existing keys before it is ready, then emits each change', async () => {
    const { mirror, changes, tell } = mirrored();
    let isReady = false;
    void mirror.ready.then(() => {
      isReady = true;
    });
    await tell(put('a', '1', 'v1'), put('b', '1', 'v1'));
    assert.deepEqual([isReady, changes.length], [false, 0]);
    await tell({ type: 'current' }, put('a', '2', 'v2'));
    const { version, writeTimeMs, expireTimeMs } = put('b', '', 'v3') as Told & { type: 'put' };
    await tell({ type: 'delete', key: Buffer.from('b'), version, writeTimeMs, expireTimeMs });
    assert.deepEqual([isReady, [...mirror], mirror.size], [true, [['a', '2']], 1]);
    assert.deepEqual(changes, [
      { key: 'a', value: '2', previous: '1' },
      { key: 'b', value: undefined, previous: '1' },
    ]);
  });

  it('keeps its entries during a resync and emits the missed changes', async () => {
    const { mirror, changes, tell } = mirrored();
    await tell(put('a', '1', 'v1'), put('b', '1', 'v1'), put('c', '1', 'v1'), { type: 'current' });
    await tell({ type: 'restart' }, put('a', '1', 'v1'), put('c', '2', 'v2'));
    assert.equal(mirror.size, 3);
    await tell({ type: 'current' });
    assert.deepEqual(Object.fromEntries(mirror), { a: '1', c: '2' });
    assert.deepEqual(
      changes.map(({ key, value }) => [key, value]),
      [
        ['c', '2'],
        ['b', undefined],
      ],
    );
  });

  it('adopts older versions from a restored cluster', async () => {
    const { mirror, tell } = mirrored();
    await tell(put('a', 'lost', 'v2'), { type: 'current' });
    await tell({ type: 'restart' }, put('a', 'restored', 'v1'), { type: 'current' });
    assert.equal(mirror.get('a'), 'restored');
  });

  it('keeps its entries during an outage and reports the problem', async () => {
    const { mirror, time, watches, tell, say } = mirrored();
    await tell(put('a', '1', 'v1'), { type: 'current' });
    say(new QuorateError('NO_COORDINATOR'));
    assert.deepEqual([mirror.get('a'), mirror.problem?.code], ['1', 'NO_COORDINATOR']);
    say();
    assert.deepEqual([mirror.get('a'), mirror.problem], ['1', undefined]);
    watches[0]?.fail(new QuorateError('INTERNAL'));
    await time.advance(1);
    assert.deepEqual([mirror.get('a'), mirror.problem?.code], ['1', 'INTERNAL']);
    await time.advance(1_000);
    await tell({ type: 'current' });
    assert.deepEqual([watches.length, mirror.size, mirror.problem], [2, 0, undefined]);
  });

  it('continues after a listener throws an uncaught exception', async () => {
    const { mirror, changes, watches, tell } = mirrored();
    await tell({ type: 'current' });
    const thrown = new RangeError('no');
    mirror.once('change', () => {
      throw thrown;
    });
    const uncaught = nextUncaught();
    await tell(put('a', '1', 'v1'), put('b', '1', 'v1'));
    assert.equal(await uncaught, thrown);
    assert.deepEqual([changes.length, watches.length, mirror.problem], [2, 1, undefined]);
  });

  it('rejects ready if the watch cannot start or there are too many keys', async () => {
    const { mirror, watches, time } = mirrored();
    watches[0]?.fail(new QuorateError('UNIMPLEMENTED'));
    await assert.rejects(time.settle(mirror.ready), { code: 'UNIMPLEMENTED' });
    const large = mirrored();
    for (let index = 0; index <= 100_000; index++) {
      large.watches[0]?.send(put(`k${index}`, '', 'v'));
    }
    await assert.rejects(large.time.settle(large.mirror.ready), /limited to 100000 keys: choose/);
  });

  it('backs off after exceeding the key limit', async () => {
    const { time, watches, tell } = mirrored();
    for (let index = 0; index < 100_000; index++) watches[0]?.send(put(`k${index}`, '', 'v'));
    await tell({ type: 'current' });
    for (let second = 0; second < 600; second += 2) {
      await tell(put('one more', '', 'v'));
      await time.advance(2_000);
    }
    assert.ok(watches.length < 30, `${watches.length} times in ten minutes`);
  });

  it('closes with its client', async () => {
    const { mirror, watches, tell, time } = mirrored();
    await tell(put('a', '1', 'v1'), { type: 'current' });
    watches[0]?.end();
    await time.advance(60_000);
    assert.deepEqual([watches.length, mirror.problem?.code], [1, 'CANCELLED']);
  });

  it('closes with its client during a backoff', async () => {
    const { mirror, watches, tell, time } = mirrored();
    await tell(put('a', '1', 'v1'), { type: 'current' });
    watches[0]?.fail(new QuorateError('PERMISSION_DENIED'));
    await time.advance(600);
    watches[1]?.fail(new QuorateError('CANCELLED', {}, 'the client is closed'));
    await time.advance(60_000);
    assert.deepEqual([watches.length, mirror.problem?.code], [2, 'CANCELLED']);
  });

  it('can be read after it was closed', async () => {
    const { mirror, watches, tell, time } = mirrored();
    await tell(put('a', '1', 'v1'), { type: 'current' });
    mirror.close();
    await time.advance(1);
    assert.deepEqual(
      [mirror.get('a'), watches[0]?.isCancelled, mirror.problem?.code],
      ['1', true, 'CANCELLED'],
    );
  });
});

it('a mirror does not retain the binary keys of its entries', async () => {
  let key: WeakRef<object> | undefined;
  const mirror = new Mirror<string>({
    clock: new SimulatedHost(new SimulatedTime()),
    random: new SeededRandom(1),
    async *watch() {
      const change = put('a', '1', 'v1');
      if ('key' in change) key = new WeakRef(change.key);
      yield* [change, { type: 'current' } as const];
    },
  });
  await mirror.ready;
  await settlePromises();
  assert.equal(await isRetained(key ?? assert.fail()), false);
  assert.equal(mirror.get('a'), '1');
});
