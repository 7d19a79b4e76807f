/**
 * Reads all records as of one instant, as a list of the replicas' views; see ReplicaViews.
 *
 * Invariant: if a QUORUM operation finished before a write began, the result never has that write
 * without the operation's version, or a newer one. See docs/adr/0033-export-instant.md.
 */
import { QuorateError } from '../../../base/quorate-error.ts';
import type { PackedRecord } from '../../../model/packed-records.ts';
import { sleep } from '../../../runtime/clock.ts';
import { unreadMsMax } from '../../protocol/view-messages.ts';
import { ExportViews, everyKey } from './export-views.ts';
import { type ListContext, ListOperation } from './list-operation.ts';

/** Longer than a replica rests after its longest hold. */
const openRetryMsMax = 10_000;
/** Random delays let exports that start together open their views one after the other. */
const retryDelayMsMax = 500;
const keepEveryMs = 1_000;
const query = { isReverse: false, isKeysOnly: false, level: 'QUORUM', omits: 'none' } as const;

/** @throws QuorateError as a list, or as {@link ExportViews.requireQuorums}. */
export async function* readInstant(context: ListContext): AsyncIterable<readonly PackedRecord[]> {
  const { clock } = context;
  const views = await openViews(context);
  const { replicas, id: view } = views;
  const list = new ListOperation({ ...context, replicas }, { ...query, range: everyKey, view });
  let key = everyKey.start;
  let unreadSinceMs = Number.POSITIVE_INFINITY;
  const keep = () => {
    if (clock.monotonicMs() - unreadSinceMs > unreadMsMax) return views.close('unread');
    timer = clock.schedule(keepEveryMs, keep);
    void views.keep(key);
  };
  let timer = clock.schedule(keepEveryMs, keep);
  try {
    for await (const records of list.run()) {
      key = records.at(-1)?.key ?? key;
      unreadSinceMs = clock.monotonicMs();
      yield records;
      unreadSinceMs = Number.POSITIVE_INFINITY;
    }
  } catch (error: unknown) {
    // If dropped views are the cause, their replicas know why.
    await views.keep(key);
    views.requireQuorums();
    throw error;
  } finally {
    timer.cancel();
    views.close();
  }
}

async function openViews(context: ListContext): Promise<ExportViews> {
  const { clock, random, refusal } = context;
  const untilMs = clock.monotonicMs() + openRetryMsMax;
  for (;;) {
    const problem = refusal();
    if (problem !== undefined) throw problem;
    const views = new ExportViews(context);
    try {
      await views.open();
      return views;
    } catch (error: unknown) {
      views.close();
      const isTemporary = QuorateError.from(error).code === 'REPLICA_FAILURE';
      if (!isTemporary || clock.monotonicMs() > untilMs) throw error;
    }
    await sleep(clock, random.fraction() * retryDelayMsMax);
  }
}
