import type { KeyRange } from '../../../model/key-range.ts';
import type { ListPart, ListQuery } from '../../../model/range-request.ts';
import { isWithinAny } from '../../../model/sorted-ranges.ts';
import type { StreamContext, StreamHandler } from '../request/engine.ts';

/**
 * Lists only readable ranges, so that other keys do not count toward the limit.
 *
 * @param readableRanges returns the parts of the listed range that the caller may read now, as the same
 * array until the users file changes.
 */
export async function* restrictList(
  handle: StreamHandler<ListQuery, ListPart>,
  query: ListQuery,
  context: StreamContext,
  readableRanges: () => readonly KeyRange[],
): AsyncIterable<ListPart> {
  const ranges = readableRanges();
  let { limit } = query;
  for (const range of query.isReverse ? ranges.toReversed() : ranges) {
    for await (const part of handle({ ...query, range, limit }, context)) {
      if (limit !== undefined) limit -= part.entries.length;
      const readable = readableRanges();
      // Coalesced lists share the encoding of an unchanged part.
      if (readable === ranges) yield part;
      else yield { ...part, entries: part.entries.filter(({ key }) => isWithinAny(key, readable)) };
    }
    if (limit === 0) return;
  }
}
