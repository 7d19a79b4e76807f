import { asBuffer } from '../base/bytes.ts';

/**
 * Interns node names. Every version contains one but few are distinct, so a cache lookup replaces
 * UTF-8 encoding and decoding.
 */
interface InternedName {
  readonly name: string;
  readonly bytes: Uint8Array;
}

const interned: InternedName[] = [];
/** Well above the usual ring size. Further names are converted without caching. */
const internedMax = 64;

/** Starts the name that an import derives from a record. Each is different, so none is interned. */
export const importedPrefix = 'imported.';

/** Decodes the node name between two offsets. */
export function nodeNameAt(bytes: Uint8Array, start: number, end: number): string {
  for (const known of interned) if (isAt(bytes, start, end, known.bytes)) return known.name;
  const name = asBuffer(bytes).toString('utf8', start, end);
  intern(name, bytes, start, end);
  return name;
}

/** A name as UTF-8; do not modify it. */
export function nodeNameBytes(name: string): Uint8Array {
  for (const known of interned) if (known.name === name) return known.bytes;
  const bytes = Buffer.from(name);
  intern(name, bytes, 0, bytes.length);
  return bytes;
}

function intern(name: string, bytes: Uint8Array, start: number, end: number): void {
  if (interned.length === internedMax || name.startsWith(importedPrefix)) return;
  interned.push({ name, bytes: Uint8Array.from(bytes.subarray(start, end)) });
}

function isAt(bytes: Uint8Array, start: number, end: number, name: Uint8Array): boolean {
  if (name.length !== end - start) return false;
  // From the end, since the names of a cluster often start alike.
  for (let at = name.length - 1; at >= 0; at--) if (bytes[start + at] !== name[at]) return false;
  return true;
}
