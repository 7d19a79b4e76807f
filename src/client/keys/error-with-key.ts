import { asBuffer, decodeText } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { escapeControls } from '../../base/quote.ts';
import type { TextOrBytes } from './range-options.ts';

/**
 * Copies an error about a stored value, and names the key in its message and details: as `key`, or as
 * `keyHex` if the key is not text. The copy keeps the class, code and properties of the original.
 */
export function errorWithKey<Thrown extends Error>(error: Thrown, key: TextOrBytes): Thrown {
  const text = typeof key === 'string' ? key : decodeText(key);
  const hex = typeof key === 'string' ? '' : asBuffer(key).toString('hex');
  const name = text === undefined ? `${hex} (hexadecimal)` : JSON.stringify(text);
  const details = {
    ...(error instanceof QuorateError && error.details),
    ...(text === undefined ? { keyHex: hex } : { key: text }),
  };
  const cause = 'cause' in error ? { cause: error.cause } : undefined;
  const copy = new Error(escapeControls(`key ${name}: ${error.message}`), cause);
  Object.assign(Object.setPrototypeOf(copy, Object.getPrototypeOf(error)), error, { details });
  // Begins the stack with the class of the copy.
  Error.captureStackTrace(copy, errorWithKey);
  return copy as Thrown;
}
