/** Requests for the keys of a view, and how their keys come back: without the prefix of the view. */
import type { ListRequest, WatchRequest } from '../../../generated/quorate/v1/key_value.ts';
import { asBuffer, compareBytes, encodeText } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import { rangeOfPrefix } from '../../model/key-range.ts';
import { plainKey } from '../../wire/key-proto.ts';
import { levelToWire } from '../../wire/level-proto.ts';
import type { ListRange, Spelling, WatchRange } from './range-options.ts';

/** The request of a list. */
export function listRequest(
  viewPrefix: string,
  range: ListRange<Spelling>,
  level: ConsistencyLevel,
): ListRequest {
  const fullKey = (key: Spelling) => withPrefix(viewPrefix, key);
  const { prefix = '', start, end, startAfter } = range;
  const all = rangeOfPrefix(fullKey(prefix));
  const first = start === undefined ? all.start : later(all.start, fullKey(start));
  const last = end === undefined ? all.end : earlier(all.end, fullKey(end));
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
    startAfterForm:
      startAfter === undefined ? undefined : { $case: 'rawStartAfter', value: fullKey(startAfter) },
    consistency: levelToWire(level),
  };
}

/** The request of a watch. */
export function watchRequest(
  viewPrefix: string,
  { key, prefix = '', includeCurrent = false }: WatchRange<Spelling>,
): Pick<WatchRequest, 'keys' | 'includeCurrent'> {
  const keys =
    key === undefined
      ? ({ $case: 'rawPrefix', value: withPrefix(viewPrefix, prefix) } as const)
      : ({ $case: 'rawKey', value: withPrefix(viewPrefix, plainKey(key)) } as const);
  return { keys, includeCurrent };
}

/** Whether the keys are named in bytes, so that they come back as bytes. */
export function isInBytes(range: ListRange<Spelling> & WatchRange<Spelling>): boolean {
  const { key, prefix, start, end, startAfter } = range;
  return [key, prefix, start, end, startAfter].some((named) => typeof named === 'object');
}

/**
 * A key as the caller of a view knows it.
 *
 * @throws QuorateError INVALID_KEY for one that is not text where text is expected.
 */
export function keyInView(viewPrefix: string, key: Spelling, inBytes: boolean): Spelling {
  if (inBytes) return withPrefix('', key).subarray(encodeText(viewPrefix).length);
  if (typeof key === 'string') return key.slice(viewPrefix.length);
  const sentence = `the key ${asBuffer(key).toString('hex')} (hexadecimal) is not text: name the keys in bytes, such as prefix: new Uint8Array(), and all come back as bytes`;
  throw QuorateError.invalid('key', sentence, 'INVALID_KEY');
}

function withPrefix(viewPrefix: string, key: Spelling): Buffer {
  if (typeof key === 'string') return Buffer.from(viewPrefix + key);
  return viewPrefix === '' ? asBuffer(key) : Buffer.concat([encodeText(viewPrefix), key]);
}

function later(left: Uint8Array, right: Uint8Array): Uint8Array {
  return compareBytes(left, right) > 0 ? left : right;
}

function earlier(left: Uint8Array | undefined, right: Uint8Array): Uint8Array {
  return left !== undefined && compareBytes(left, right) < 0 ? left : right;
}
