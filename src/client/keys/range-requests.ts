/** Builds list and watch requests under a view's prefix, and strips the prefix from results. */
import type { ListRequest, WatchRequest } from '../../../generated/quorate/v1/key_value.ts';
import { asBuffer, compareBytes, encodeText, ownedBytes } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import { rangeOfPrefix } from '../../model/key-range.ts';
import { emptyEnd } from '../../wire/codecs/range-proto.ts';
import { plainKey } from '../../wire/key-proto.ts';
import { levelToWire } from '../../wire/level-proto.ts';
import type { ListRange, TextOrBytes, WatchRange } from './range-options.ts';

/**
 * Requests the intersection of the prefix and the bounds as a single range.
 *
 * @throws QuorateError INVALID_KEY for an empty bound that has two meanings.
 */
export function listRequest(
  viewPrefix: string,
  range: ListRange<TextOrBytes>,
  level: ConsistencyLevel,
): ListRequest {
  const fullKey = (key: TextOrBytes) => withPrefix(viewPrefix, key);
  const { prefix = '', start, end, startAfter } = range;
  if (end?.length === 0) throw emptyEnd('end');
  if (startAfter?.length === 0 && range.reverse && viewPrefix !== '') {
    const message =
      'startAfter is empty, which is the last key of a reverse list in a view with a prefix: omit it for the first page';
    throw QuorateError.invalid('startAfter', message, 'INVALID_KEY');
  }
  const after = startAfter === undefined ? undefined : fullKey(startAfter);
  const all = rangeOfPrefix(fullKey(prefix));
  const first = start === undefined ? all.start : maxKey(all.start, fullKey(start));
  const last = end === undefined ? all.end : minKey(all.end, fullKey(end));
  return {
    keys: {
      $case: 'range',
      value: {
        startForm: { $case: 'rawStart', value: asBuffer(first) },
        endForm: last && { $case: 'rawEnd', value: asBuffer(last) },
      },
    },
    limit: range.limit ?? 0,
    keysOnly: range.keysOnly ?? false,
    reverse: range.reverse ?? false,
    startAfterForm: after?.length ? { $case: 'rawStartAfter', value: after } : undefined,
    consistency: levelToWire(level),
    jsonAsText: true,
  };
}

export function watchRequest(
  viewPrefix: string,
  { key, prefix = '', includeCurrent = false }: WatchRange<TextOrBytes>,
): Pick<WatchRequest, 'keys' | 'includeCurrent'> {
  const keys =
    key === undefined
      ? ({ $case: 'rawPrefix', value: ownedBytes(withPrefix(viewPrefix, prefix)) } as const)
      : ({ $case: 'rawKey', value: ownedBytes(withPrefix(viewPrefix, plainKey(key))) } as const);
  return { keys, includeCurrent };
}

/** Whether any key argument is binary, in which case results have binary keys. */
export function isInBytes(range: ListRange<TextOrBytes> & WatchRange<TextOrBytes>): boolean {
  const { key, prefix, start, end, startAfter } = range;
  return [key, prefix, start, end, startAfter].some((named) => typeof named === 'object');
}

/**
 * Strips the view's prefix from a returned key.
 *
 * @throws QuorateError INVALID_KEY if the caller expects text and the key is not valid UTF-8.
 */
export function keyInView(viewPrefix: string, key: TextOrBytes, inBytes: boolean): TextOrBytes {
  if (inBytes) return ownedBytes(withPrefix('', key).subarray(encodeText(viewPrefix).length));
  if (typeof key === 'string') return key.slice(viewPrefix.length);
  const message = `the key ${asBuffer(key).toString('hex')} (hexadecimal) is not text: pass a binary range, such as prefix: new Uint8Array(), to receive all keys as bytes`;
  throw QuorateError.invalid('key', message, 'INVALID_KEY');
}

function withPrefix(viewPrefix: string, key: TextOrBytes): Buffer {
  if (typeof key === 'string') return Buffer.from(viewPrefix + key);
  return viewPrefix === '' ? asBuffer(key) : Buffer.concat([encodeText(viewPrefix), key]);
}

function maxKey(left: Uint8Array, right: Uint8Array): Uint8Array {
  return compareBytes(left, right) > 0 ? left : right;
}

function minKey(left: Uint8Array | undefined, right: Uint8Array): Uint8Array {
  return left !== undefined && compareBytes(left, right) < 0 ? left : right;
}
