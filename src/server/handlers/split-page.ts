import { Memo } from '../../base/memo.ts';
import type { PackedRecord } from '../../model/packed-records.ts';
import { firstMessageOf } from '../../wire/codecs/entry-proto.ts';
import type { StreamContext } from '../api/request/engine.ts';
import { Retained } from '../api/request/response-quota.ts';

type Records = readonly PackedRecord[];

/** The objects that describe a record, and the space that the encoder reserves for its fields. */
export const recordOverheadBytes = 256;

/** Coalesced lists share a page, and through this cache its messages and their encodings. */
const splitPages = new Memo<Records, { messages: readonly Records[]; retained: Retained }>();

/**
 * Splits a page to fit the message size limit, and charges it to the response quota: a stream keeps
 * the whole page in memory for as long as its client leaves one message unread. A page typically
 * takes three times the size of its message.
 *
 * @throws QuorateError OVERLOADED
 */
export function splitPage(page: Records, { retain }: StreamContext): readonly Records[] {
  const { messages, retained } = splitPages.of(page, () => {
    const messages: Records[] = [];
    for (let remaining = page; remaining.length > 0;) {
      const message = firstMessageOf(remaining);
      messages.push(message);
      remaining = remaining.slice(message.length);
    }
    return { messages, retained: new Retained(bytesOf(page)) };
  });
  retain?.(retained);
  return messages;
}

/** The replica replies that the records point into, plus the encoding that the transport copies. */
function bytesOf(page: Records): number {
  const replies = new Set<Buffer>();
  let bytes = 0;
  for (const { memory, length } of page) {
    replies.add(memory);
    bytes += length + recordOverheadBytes;
  }
  for (const { length } of replies) bytes += length;
  return bytes;
}
