import { areSameRanges, isWithin, type KeyRange } from '../../../model/key-range.ts';
import type { WatchEvents, WatchQuery } from '../../../model/range-request.ts';
import type { StreamContext, StreamHandler } from '../request/engine.ts';

/**
 * Runs a watch that delivers only readable keys. When the readable ranges change, the watch restarts:
 * the caller must drop the keys that it can no longer follow, and load those that were hidden.
 *
 * @param readableRanges returns the parts of the watched range that the caller may read now. It is
 * called at once and before every response, and throws if there are none.
 */
export function restrictWatch(
  handle: StreamHandler<WatchQuery, WatchEvents>,
  query: WatchQuery,
  context: StreamContext,
  readableRanges: () => readonly KeyRange[],
): AsyncIterable<WatchEvents> {
  let readable = readableRanges();
  let cancel: (() => void) | undefined;
  let isCancelled = false;
  const onCancel = (callback: () => void) => {
    cancel = callback;
    if (isCancelled) callback();
  };
  const open = (from: WatchQuery) => handle({ ...from, readable }, { ...context, onCancel });
  // Opened before the response starts, so that an invalid position gets an HTTP error status.
  let responses = open(query);
  context.onCancel?.(() => {
    isCancelled = true;
    cancel?.();
  });

  /** @returns whether it stopped because the readable ranges changed. */
  async function* forward(isRestart: boolean): AsyncGenerator<WatchEvents, boolean> {
    let isRestartDue = isRestart;
    for await (const events of responses) {
      const before = readable;
      readable = readableRanges();
      if (!areSameRanges(before, readable)) return true;
      const changes = events.changes.filter(({ key }) =>
        before.some((part) => isWithin(key, part)),
      );
      yield { ...events, changes, isRestart: events.isRestart || isRestartDue };
      isRestartDue = false;
    }
    return false;
  }

  return (async function* () {
    let isChanged = yield* forward(false);
    while (isChanged) {
      responses = open({ range: query.range, includesCurrent: true, position: undefined });
      isChanged = yield* forward(true);
    }
  })();
}
