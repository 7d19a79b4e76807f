import { areSameRanges, type KeyRange } from '../../../model/key-range.ts';
import type { WatchEvents, WatchQuery } from '../../../model/range-request.ts';
import { isWithinAny } from '../../../model/sorted-ranges.ts';
import type { StreamContext, StreamHandler } from '../request/engine.ts';

type Responses = ReturnType<StreamHandler<WatchQuery, WatchEvents>>;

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
  const readable = readableRanges();
  let cancel: (() => void) | undefined;
  let isCancelled = false;
  const onCancel = (callback: () => void) => {
    cancel = callback;
    if (isCancelled) callback();
  };
  const open = (from: WatchQuery) => handle(from, { ...context, onCancel });
  // Opened before the response starts, so that an invalid position gets an HTTP error status.
  const responses = open({ ...query, readable });
  context.onCancel?.(() => {
    isCancelled = true;
    cancel?.();
  });
  const restart = (readable: readonly KeyRange[]) =>
    open({ range: query.range, includesCurrent: true, position: undefined, readable });
  return forward(responses, readable, readableRanges, restart);
}

/** Filters the responses, and replaces them with those of `restart` when the readable ranges change. */
async function* forward(
  firstResponses: Responses,
  firstReadable: readonly KeyRange[],
  readableRanges: () => readonly KeyRange[],
  restart: (readable: readonly KeyRange[]) => Responses,
): AsyncIterable<WatchEvents> {
  let [responses, readable] = [firstResponses, firstReadable];
  for (let isRestartDue = false; ; isRestartDue = true) {
    let before = readable;
    for await (const events of responses) {
      readable = readableRanges();
      if (!areSameRanges(before, readable)) break;
      // After a reload of the users file, the next comparison is again one of identical arrays.
      before = readable;
      const changes = events.changes.filter(({ key }) => isWithinAny(key, before));
      yield { ...events, changes, isRestart: events.isRestart || isRestartDue };
      isRestartDue = false;
    }
    if (areSameRanges(before, readable)) return;
    responses = restart(readable);
  }
}
