import { encodeText } from '../../base/bytes.ts';
import { keyBytesMax, valueBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { entryFromWire } from '../../wire/codecs/entry-proto.ts';
import { checkEncodedJson } from '../../wire/json/value-size.ts';
import { checkRepeatedMembers } from '../../wire/value-proto.ts';
import { type ImportedEntry, importedEntry } from './responses.ts';

/**
 * Applies a node's checks to an entry without a cluster.
 *
 * @param entry its version must be one that `parseVersion` accepts.
 * @param isNewValue whether the limits of a put apply, which are stricter than those of a restore.
 * @returns why a node would reject the entry, if it would.
 */
export function checkEntry(entry: ImportedEntry, isNewValue: boolean): string | undefined {
  const { key, value } = entry;
  if (!isEncodable(key) || (value?.kind === 'text' && !isEncodable(value.text))) {
    return 'it has an unpaired surrogate, which UTF-8 cannot encode';
  }
  if (isPlainlyValid(entry)) return undefined;
  try {
    entryFromWire(importedEntry(entry));
    if (!isNewValue || value?.kind !== 'json') return undefined;
    checkEncodedJson(value.json);
    if (value.text !== undefined) checkRepeatedMembers(encodeText(value.text));
    return undefined;
  } catch (error: unknown) {
    return QuorateError.from(error).message;
  }
}

function isEncodable(content: string | Uint8Array): boolean {
  return typeof content !== 'string' || content.isWellFormed();
}

/** Accepts the common entry, short text that never expires, without converting it to bytes. */
function isPlainlyValid(entry: ImportedEntry): boolean {
  const { key, value, version, writeTimeMs = -1, expireTimeMs } = entry;
  if (value?.kind !== 'text' || expireTimeMs !== undefined || key.length === 0) return false;
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  if (key.length * 3 > keyBytesMax || value.text.length * 3 > valueBytesMax) return false;
  // A `!` ends the version of a GC threshold, or precedes the number of a conditional write.
  return !version.includes('!') || (!version.endsWith('!') && writeTimeMs >= 0);
}
