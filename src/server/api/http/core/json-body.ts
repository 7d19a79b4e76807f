import { decodeText } from '../../../../base/bytes.ts';
import { parseIfRounded } from '../../../../base/exact-json.ts';
import { valueBytesMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import { hasTooManyElements } from '../../../../model/json-weight.ts';

/** Drops a UTF-8 byte order mark, as RFC 8259 allows a JSON parser to do. */
export function withoutByteOrderMark(body: Uint8Array): Uint8Array {
  return body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf ? body.subarray(3) : body;
}

/**
 * Parses a JSON request body, with a `LongNumber` for each number that a double would change.
 *
 * @throws QuorateError INVALID_ARGUMENT or INVALID_VALUE
 */
export function parseJsonBody(body: Uint8Array): unknown {
  if (hasTooManyElements(body)) {
    const message = `the body has too many JSON elements: values are limited to ${valueBytesMax} bytes`;
    throw QuorateError.invalid('json', message, 'INVALID_VALUE');
  }
  try {
    const text = decodeText(withoutByteOrderMark(body));
    if (text === undefined) throw new SyntaxError('it is not UTF-8');
    return parseIfRounded(text) ?? JSON.parse(text);
  } catch (error: unknown) {
    const message = `the body is not JSON: ${QuorateError.from(error).details['reason']}`;
    throw new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
  }
}
