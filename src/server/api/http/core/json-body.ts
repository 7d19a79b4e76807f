import { decodeText } from '../../../../base/bytes.ts';
import { valueBytesMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import { hasTooManyElements } from '../../../../model/json-weight.ts';

/** Parses a JSON request body. @throws QuorateError INVALID_ARGUMENT or INVALID_VALUE */
export function parseJsonBody(body: Uint8Array): unknown {
  if (hasTooManyElements(body)) {
    const message = `the body has too many JSON elements: values are limited to ${valueBytesMax} bytes`;
    throw QuorateError.invalid('json', message, 'INVALID_VALUE');
  }
  try {
    const text = decodeText(body);
    if (text !== undefined) return JSON.parse(text) as unknown;
  } catch (error: unknown) {
    throw invalidJson(String(QuorateError.from(error).details['reason']));
  }
  throw invalidJson('it is not UTF-8');
}

function invalidJson(reason: string): QuorateError {
  const message = `the body is not JSON: ${reason}`;
  return new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}
