/**
 * Decodes users' files as the WHATWG Encoding Standard does: a byte order mark (BOM) selects UTF-8 or
 * UTF-16 and is dropped. Windows editors, PowerShell and spreadsheets write one. Nothing is guessed.
 */
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

/** Decodes a whole file, as UTF-8 unless it has a BOM. Invalid bytes become U+FFFD. */
export function decodeFile(bytes: Uint8Array): string {
  return legacyHookDecode(bytes);
}

/** The encoding that the BOM at the start of a file names; `undefined` without one. */
export function markedEncoding(head: Uint8Array): string | undefined {
  return getBOMEncoding(head) ?? undefined;
}
