import { startsWith } from '../../base/bytes.ts';
import { keyBytesMax } from '../../base/limits.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import { rawOf } from '../framework/key-value-output.ts';
import { ProgressLine } from '../framework/progress-line.ts';
import type { ClientArgs, Session } from '../framework/session.ts';
import type { SizedRecord } from './usage-tally.ts';

/**
 * Visits each record under a prefix once, in key order, even across a failover. Uses ExportEntries
 * because List omits tombstones and does not preserve the stored size of JSON.
 */
export async function scanSizes(
  session: Session,
  args: ClientArgs,
  prefix: Uint8Array,
  visit: (record: SizedRecord) => void,
): Promise<void> {
  const progress = new ProgressLine('usage');
  let lastKey = keyBefore(prefix);
  let count = 0;
  const scan = async (client: NodeClient): Promise<void> => {
    for await (const entries of client.exportEntries(lastKey)) {
      session.interruption.throwIfAborted();
      for (const { key: spelling, value, expireTimeMs } of entries) {
        const key = Buffer.from(spelling);
        if (!startsWith(key, prefix)) return;
        visit({
          key,
          valueBytes: value && rawOf(value).length,
          hasTtl: expireTimeMs !== undefined,
        });
        lastKey = key;
      }
      count += entries.length;
      progress.show(count, 'keys');
    }
  };
  await session.ask(args, scan).finally(() => progress.close());
}

/** The greatest valid key that sorts before `key`, if there is one. */
function keyBefore(key: Uint8Array): Uint8Array | undefined {
  const last = key.at(-1) ?? 0;
  const head = key.subarray(0, -1);
  if (last === 0) return head.length === 0 ? undefined : head;
  return Buffer.concat([head, Buffer.of(last - 1), Buffer.alloc(keyBytesMax, 0xff)], keyBytesMax);
}
