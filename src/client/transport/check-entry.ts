import { QuorateError } from '../../base/quorate-error.ts';
import { entryFromWire } from '../../wire/entry-proto.ts';
import { checkEncodedJson } from '../../wire/value-size.ts';
import { type ImportedEntry, importedEntry } from './responses.ts';

/**
 * Applies a node's checks to an entry without a cluster.
 *
 * @param isNewValue whether the limits of a put apply, which are stricter than those of a restore.
 * @returns why a node would reject the entry, if it would.
 */
export function checkEntry(entry: ImportedEntry, isNewValue: boolean): string | undefined {
  const { key, value } = entry;
  const texts = [key, value?.kind === 'text' && value.text];
  if (texts.some((text) => typeof text === 'string' && !text.isWellFormed())) {
    return 'it has an unpaired surrogate, which UTF-8 cannot encode';
  }
  try {
    entryFromWire(importedEntry(entry));
    if (isNewValue && value?.kind === 'json') checkEncodedJson(value.json);
    return undefined;
  } catch (error: unknown) {
    return QuorateError.from(error).message;
  }
}
