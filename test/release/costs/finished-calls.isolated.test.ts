/** Checks single modules for the ways to retain a finished call that docs/adr/0006-request-path-allocation.md lists. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Memo } from '../../../src/base/memo.ts';
import { RequestCoalescer } from '../../../src/base/request-coalescer.ts';
import { checkOnRead } from '../../../src/client/recipes/check-on-read.ts';
import { everything, rangeOfPrefix } from '../../../src/model/key-range.ts';
import { onAbort } from '../../../src/runtime/on-abort.ts';
import { OpenWork } from '../../../src/runtime/open-work.ts';
import { GuardedStreams } from '../../../src/server/api/auth/guarded-streams.ts';
import { restrictWatch } from '../../../src/server/api/auth/restrict-watch.ts';
import { RequestQuota } from '../../../src/server/api/request/request-quota.ts';
import { withLazyEntries } from '../../../src/server/handlers/record-scans.ts';
import { scopePositions } from '../../../src/server/watch/scope-positions.ts';

setFlagsFromString('--expose-gc');
const collect: (options?: { type: 'minor' }) => void = runInNewContext('gc');

const calls = 1_000;
const concurrentCalls = 16;
const stateBytes = 12_000;

/** Starts a call that refers to `state`. @returns a function that finishes the call. */
type Start = (state: unknown[]) => (() => unknown) | Promise<() => unknown>;

const oldBytes = (): number =>
  getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')?.space_used_size ??
  0;

async function assertDiesYoung(start: Start): Promise<void> {
  const open: (() => unknown)[] = [];
  const run = async (count: number) => {
    for (let call = 0; call < count; call++) {
      open.push(await start(new Array(stateBytes / 8).fill(call)));
      if (open.length > concurrentCalls) await open.shift()?.();
    }
  };
  await run(2 * concurrentCalls);
  // Promotes the long-lived tables, and the calls that are open.
  collect();
  const before = oldBytes();
  await run(calls);
  for (let age = 0; age < 2; age++) collect({ type: 'minor' });
  const bytes = (oldBytes() - before) / calls;
  assert.ok(bytes < stateBytes / 2, `${bytes} bytes per call reached the old generation`);
}

async function openStream(responses: AsyncIterable<unknown>): Promise<() => unknown> {
  const iterator = responses[Symbol.asyncIterator]();
  await iterator.next();
  return () => iterator.next();
}

/** A promise of `value`, and the function that fulfils it. */
function pending<T>(value: T): readonly [Promise<T>, () => void] {
  let fulfil: (value: T) => void;
  const promise = new Promise<T>((resolve) => {
    fulfil = resolve;
  });
  return [promise, () => fulfil(value)];
}

async function* noEvents(_state: unknown): AsyncIterable<never> {}

describe('a finished call dies young', () => {
  const watch = { range: everything, position: undefined, includesCurrent: false };

  it('if a memoized value refers to it', () => {
    const memo = new Memo<object, object>();
    return assertDiesYoung((state) => () => memo.of(state, () => ({ state })));
  });

  it('if it was coalesced', () => {
    const coalescer = new RequestCoalescer<unknown>(() => Promise.resolve());
    let name = 0;
    return assertDiesYoung((state) => {
      const [result, finish] = pending(state);
      void coalescer.run(String(name++), () => result);
      return finish;
    });
  });

  it('if it was charged as an upload', () => {
    const quota = new RequestQuota();
    return assertDiesYoung((state) => {
      const upload = { bytes: 0, giveUp: () => state };
      quota.add(upload, 1);
      return () => quota.close(upload);
    });
  });

  it('if it listened to a long-lived signal', () => {
    const { signal } = new AbortController();
    return assertDiesYoung((state) => onAbort(signal, () => state));
  });

  it('if it delayed the closing of its client', () => {
    const openWork = new OpenWork();
    return assertDiesYoung((state) => {
      const [work, finish] = pending(state);
      void openWork.add(work);
      return finish;
    });
  });

  it('if its signal checked a lease', () =>
    assertDiesYoung((state) => {
      const signal = checkOnRead(new AbortController().signal, () => state);
      return () => signal.aborted;
    }));

  it('if its entries were converted lazily', () =>
    assertDiesYoung((state) => () => withLazyEntries({}, () => state.slice(0, 0) as []).entries));

  it('if its access was checked while it streamed', () => {
    const streams = new GuardedStreams();
    return assertDiesYoung((state) => {
      const [authorize, discard] = [() => state, () => undefined];
      return openStream(
        streams.run({ proof: undefined, authorize, start: () => [1], discard }, {}),
      );
    });
  });

  it('if its watch was restricted to readable keys', () =>
    assertDiesYoung((state) =>
      openStream(
        restrictWatch(
          () => noEvents(state),
          watch,
          {},
          () => [everything],
        ),
      ),
    ));

  it('if its watch positions had a scope', () => {
    const query = { ...watch, readable: [rangeOfPrefix(Uint8Array.of(1))] };
    return assertDiesYoung((state) => openStream(scopePositions(query, () => noEvents(state))));
  });
});
