import { ListCall } from '../../client/keys/list-call.ts';
import { listRequest } from '../../client/keys/range-requests.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import { toListedResult } from '../../client/transport/responses.ts';
import type { ConsistencyLevel } from '../../model/choices.ts';
import type { KeySpelling } from '../../model/key-bytes.ts';
import { ProgressLine } from '../framework/progress-line.ts';
import type { ClientArgs, Session } from '../framework/session.ts';

/** Which keys to scan, and what to do with them. */
export interface KeyScan {
  /** Names the work in the progress line. Without it, no progress is shown. */
  readonly label: string | undefined;
  readonly prefix: KeySpelling | undefined;
  readonly limit?: number | undefined;
  /** If the coordinator fails during a batch, another one resumes at the start of that batch. */
  readonly visit?: (keys: readonly KeySpelling[], client: NodeClient) => Promise<void> | void;
}

const pageKeys = 5_000;
const batchKeys = 500;

/**
 * Visits the keys under a prefix in batches, in constant memory. Each page is read completely first, so
 * a slow visitor never holds a list stream open.
 *
 * @returns the number of keys.
 */
export async function scanKeys(
  session: Session,
  args: ClientArgs & { readonly consistency: ConsistencyLevel },
  { label, prefix, limit = Number.POSITIVE_INFINITY, visit }: KeyScan,
): Promise<number> {
  const { interruption } = session;
  const progress = label === undefined ? undefined : new ProgressLine(label);
  let count = 0;
  let startAfter: KeySpelling | undefined;
  const readPage = async (client: NodeClient): Promise<KeySpelling[]> => {
    const range = { prefix, startAfter, keysOnly: true, limit: Math.min(pageKeys, limit - count) };
    const call = new ListCall(
      listRequest('', range, args.consistency),
      (entry) => toListedResult(entry).key,
    );
    const keys: KeySpelling[] = [];
    for await (const part of call.ask(client, interruption)) keys.push(...call.take(part));
    interruption.throwIfAborted();
    return keys;
  };
  const scan = async (client: NodeClient): Promise<void> => {
    for (let hasMore = true; hasMore && count < limit;) {
      const page = await readPage(client);
      hasMore = page.length === pageKeys;
      while (page.length > 0) {
        interruption.throwIfAborted();
        const batch = page.splice(0, batchKeys);
        await visit?.(batch, client);
        count += batch.length;
        startAfter = batch.at(-1);
        progress?.show(count, 'keys');
      }
    }
  };
  await session.ask(args, scan).finally(() => progress?.close());
  return count;
}
