import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { DurableState } from '../../../../../src/server/storage/state/durable-state.ts';
import {
  initialNodeState,
  type NodeState,
} from '../../../../../src/server/storage/state/node-state.ts';
import {
  MemoryStateFile,
  type StateFile,
} from '../../../../../src/server/storage/state/state-file.ts';
import { settlePromises } from '../../../../support/simulated-time.ts';

/** A file whose writes complete on demand. */
class HeldStateFile implements StateFile<NodeState> {
  readonly written: NodeState[] = [];
  readonly #open: { readonly resolve: () => void; readonly reject: (error: Error) => void }[] = [];

  read(): NodeState {
    return initialNodeState;
  }

  write(state: NodeState): Promise<void> {
    this.written.push(state);
    return new Promise((resolve, reject) => this.#open.push({ resolve, reject }));
  }

  async close(): Promise<void> {}

  /** Number of writes in flight. */
  get open(): number {
    return this.#open.length;
  }

  async finish(error?: Error): Promise<void> {
    const write = this.#open.shift();
    if (error === undefined) write?.resolve();
    else write?.reject(error);
    await settlePromises();
  }
}

const raiseTo = (ceiling: bigint) => (state: NodeState) => ({ ...state, ceiling });

function setUp() {
  const file = new HeldStateFile();
  const failures: QuorateError[] = [];
  const state = new DurableState(file, (error) => failures.push(error));
  const settled: string[] = [];
  const update = (name: string, change: (state: NodeState) => NodeState) => {
    state.update(change).then(
      () => settled.push(name),
      (error: QuorateError) => settled.push(`${name} ${error.code}`),
    );
  };
  return { file, failures, state, settled, update };
}

describe('a durable state', () => {
  it('reports an update as durable only after its write', async () => {
    const { file, state, settled, update } = setUp();
    update('first', raiseTo(1n));
    await settlePromises();
    assert.deepEqual([settled, state.latest.ceiling, state.durable.ceiling], [[], 1n, 0n]);
    await file.finish();
    assert.deepEqual([settled, state.durable.ceiling], [['first'], 1n]);
  });

  it('batches the updates of one turn, and those made during a write', async () => {
    const { file, settled, update } = setUp();
    update('a', raiseTo(1n));
    update('b', raiseTo(2n));
    await settlePromises();
    for (let ceiling = 3n; ceiling < 100n; ceiling++) update('later', raiseTo(ceiling));
    await settlePromises();
    assert.deepEqual([file.open, file.written.map(({ ceiling }) => ceiling)], [1, [2n]]);
    await file.finish();
    assert.deepEqual(settled, ['a', 'b']);
    assert.deepEqual([file.open, file.written.map(({ ceiling }) => ceiling)], [1, [2n, 99n]]);
    await file.finish();
    assert.equal(settled.length, 99);
    assert.equal(file.open, 0);
  });

  it('shares one promise among the updates that wait for a hung write', async () => {
    const { state, update } = setUp();
    update('hung', raiseTo(1n));
    await settlePromises();
    assert.equal(state.update(raiseTo(2n)), state.update(raiseTo(3n)));
  });

  it('skips the write for a no-op update but waits for earlier ones', async () => {
    const { file, settled, update } = setUp();
    update('idle', (state) => state);
    await settlePromises();
    assert.deepEqual([settled, file.written.length], [['idle'], 0]);
    update('a', raiseTo(1n));
    await settlePromises();
    update('relies on a', (state) => state);
    await settlePromises();
    assert.deepEqual(settled, ['idle']);
    await file.finish();
    assert.deepEqual([settled, file.written.length], [['idle', 'a', 'relies on a'], 1]);
  });

  it('waits for an update that reverts a write in flight', async () => {
    const { file, settled, update, state } = setUp();
    const before = state.latest;
    update('a', raiseTo(1n));
    await settlePromises();
    update('back', () => before);
    await file.finish();
    assert.deepEqual(settled, ['a']);
    await file.finish();
    assert.deepEqual([settled, state.durable.ceiling], [['a', 'back'], 0n]);
  });

  it('fails permanently after a write error and reports it once', async () => {
    const { file, failures, settled, update } = setUp();
    update('a', raiseTo(1n));
    await settlePromises();
    update('b', raiseTo(2n));
    await file.finish(new Error('EIO: i/o error'));
    update('c', raiseTo(3n));
    await settlePromises();
    assert.deepEqual(settled, ['a INTERNAL', 'b INTERNAL', 'c INTERNAL']);
    assert.deepEqual([failures.length, file.written.length], [1, 1]);
    assert.match(failures[0]?.message ?? '', /EIO/);
  });

  it('waits for pending writes on stop', async () => {
    const { file, state, update } = setUp();
    update('a', raiseTo(1n));
    let isStopped = false;
    const stopping = state.stop().then(() => {
      isStopped = true;
    });
    await settlePromises();
    assert.equal(isStopped, false);
    await file.finish();
    await stopping;
  });

  it('neither writes nor acknowledges an update after it has stopped', async () => {
    const { file, state } = setUp();
    await state.stop();
    const settled = state.update(raiseTo(1n));
    assert.equal(await Promise.race([settled, settlePromises().then(() => 'pending')]), 'pending');
    assert.deepEqual(file.written, []);
  });

  it('works with an in-memory file', async () => {
    const file = new MemoryStateFile(initialNodeState);
    await new DurableState(file, assert.fail).update(raiseTo(7n));
    assert.equal(new DurableState(file, assert.fail).latest.ceiling, 7n);
  });
});
