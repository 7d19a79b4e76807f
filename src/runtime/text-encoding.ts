/**
 * Decodes users' files as the WHATWG Encoding Standard does: a byte order mark (BOM) selects UTF-8 or
 * UTF-16 and is dropped. Windows editors, PowerShell and spreadsheets write one. Nothing is guessed.
 */
import { QuorateError } from '../base/quorate-error.ts';

/** The encoding that the BOM at the start of a file names; `undefined` without one. */
export function markedEncoding(head: Uint8Array): string | undefined {
  if (head[0] === 0xef && head[1] === 0xbb && head[2] === 0xbf) return 'utf-8';
  if (head[0] === 0xff && head[1] === 0xfe) return 'utf-16le';
  return head[0] === 0xfe && head[1] === 0xff ? 'utf-16be' : undefined;
}

/** The cause and the remedy for bytes that a decoder rejects. */
export function invalidEncoding(encoding: string): string {
  return `invalid ${encoding.toUpperCase()}; the file is truncated or has another encoding: save it as UTF-8`;
}

/**
 * Decodes a whole file, as UTF-8 unless it has a BOM.
 *
 * @param isExact whether invalid UTF-8 is an error instead of U+FFFD. Invalid UTF-16 always is, because one
 * missing byte garbles the rest of the file.
 * @throws QuorateError CONFIGURATION for invalid or binary content.
 */
export function decodeFile(bytes: Uint8Array, path: string, isExact = false): string {
  const encoding = markedEncoding(bytes) ?? 'utf-8';
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: isExact || encoding !== 'utf-8' }).decode(bytes);
  } catch {
    throw new QuorateError('CONFIGURATION', { path }, `${path}: ${invalidEncoding(encoding)}`);
  }
  const nul = text.indexOf('\0');
  if (nul === -1) return text;
  const line = text.slice(0, nul).split(/\r\n?|\n/).length;
  const message = `${path}:${line}: found a NUL byte; the file is binary or has another encoding: save it as UTF-8`;
  throw new QuorateError('CONFIGURATION', { path, line }, message);
}
