import type { PackedRecord } from '../../model/packed-records.ts';
import type { ListPart, ListQuery, WatchEvents } from '../../model/range-request.ts';
import { firstMessageOf } from '../../wire/entry-proto.ts';
import type { Handlers } from '../api/request/engine.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { decodePosition } from '../watch/watch-position.ts';
import type { Watches } from '../watch/watches.ts';

interface RangeComponents {
  readonly coordinator: Pick<Coordinator, 'list'>;
  readonly watches: Pick<Watches, 'watch'>;
}

/** Lists and watches. */
export function rangeHandlers(
  components: RangeComponents,
): Pick<Handlers<'KeyValueService'>, 'list' | 'watch'> {
  return {
    list: (query, { onCancel }) => inParts(components.coordinator.list(query, onCancel), query),
    watch: (query, { onCancel }) => {
      // Reject an invalid position before the response starts, while HTTP can still report 400.
      if (query.position !== undefined) decodePosition(query.range, query.position);
      return inMessages(components.watches.watch(query, onCancel), query.position);
    },
  };
}

/** As many keys in a message as fit. */
async function* inParts(
  list: AsyncIterable<readonly PackedRecord[]>,
  { isKeysOnly }: ListQuery,
): AsyncIterable<ListPart> {
  for await (const listed of list) {
    for (let rest = listed; rest.length > 0; ) {
      const entries = firstMessageOf(rest);
      yield { entries, isKeysOnly };
      rest = rest.slice(entries.length);
    }
  }
}

/** Takes news apart that is too much for one message. Its position is that of the last part. */
async function* inMessages(
  watch: AsyncIterable<WatchEvents>,
  start: Uint8Array | undefined,
): AsyncIterable<WatchEvents> {
  let position: Uint8Array = start ?? new Uint8Array();
  for await (const news of watch) {
    if (news.isRestart) position = new Uint8Array();
    for (let rest = news; ; ) {
      const changes = firstMessageOf(rest.changes);
      // Who watches with others gets the same object as they do.
      if (changes.length === rest.changes.length) {
        yield rest;
        break;
      }
      yield { ...rest, changes, position, isCurrent: false };
      rest = { ...rest, changes: rest.changes.slice(changes.length), isRestart: false };
    }
    ({ position } = news);
  }
}
