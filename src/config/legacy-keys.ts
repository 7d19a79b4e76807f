import { asBuffer, decodeText, encodeText } from '../base/bytes.ts';

/**
 * Maps the keys of data format 1 to current keys. Format 1 stored the number n as the single byte n,
 * so 97 and "a" were one key while 200 and "200" were two. A number is now its decimal text.
 *
 * The mapping never sends two keys to the same target unless both are deleted.
 */
export interface LegacyKeyOptions {
  /** Whether the format 1 data has a value (not a tombstone) under a key. */
  readonly isLive: (legacyKey: Uint8Array) => boolean;
  /** Prefixes under which the application used number keys. The empty prefix is implied. */
  readonly numberPrefixes?: readonly Uint8Array[];
  /** Whether to also keep a number under its original byte, which may have meant text. Default true. */
  readonly keepsBytes?: boolean;
}

export interface MappedKey {
  /** The keys to store the record under. Empty for a tombstone that would delete another value. */
  readonly keys: readonly Uint8Array[];
  /** Whether this text key collided with a number key and was renamed. */
  readonly isDisplaced: boolean;
}

/** The current keys for one format 1 key. */
export function mapLegacyKey(key: Uint8Array, options: LegacyKeyOptions): MappedKey {
  for (const prefix of [noPrefix, ...(options.numberPrefixes ?? [])]) {
    if (!asBuffer(key).subarray(0, prefix.length).equals(prefix)) continue;
    if (key.length === prefix.length + 1) return mapNumber(key, prefix, options);
    const mapped = mapText(key, prefix, options);
    if (mapped !== undefined) return mapped;
  }
  return { keys: [key], isDisplaced: false };
}

function mapNumber(
  key: Uint8Array,
  prefix: Uint8Array,
  { isLive, keepsBytes = true }: LegacyKeyOptions,
): MappedKey {
  const byte = key[prefix.length] ?? 0;
  const decimal = Buffer.concat([prefix, encodeText(String(byte))]);
  const yieldsToText = byte >= 10 && !isLive(key) && isLive(decimal);
  // The bytes of the digits are now the keys of the numbers 0 to 9.
  const aliases = keepsBytes && !isDigit(byte) ? [key] : [];
  return { keys: yieldsToText ? aliases : [decimal, ...aliases], isDisplaced: false };
}

/** `undefined` if no number key competes for the name. */
function mapText(
  key: Uint8Array,
  prefix: Uint8Array,
  { isLive }: LegacyKeyOptions,
): MappedKey | undefined {
  const text = decodeText(key.subarray(prefix.length)) ?? '';
  // A displaced value may take this name.
  if (/^(text:)+\d{2,3}$/.test(text) && !isLive(key)) return dropped;
  if (!/^[1-9]\d{1,2}$/.test(text) || Number(text) > 255) return undefined;
  if (!isLive(Buffer.concat([prefix, Uint8Array.of(Number(text))]))) return undefined;
  return isLive(key) ? { keys: [freeKey(prefix, text, isLive)], isDisplaced: true } : dropped;
}

/** Whether a byte is one of the characters 0 to 9. */
function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

function freeKey(prefix: Uint8Array, text: string, isLive: LegacyKeyOptions['isLive']): Uint8Array {
  const key = Buffer.concat([prefix, encodeText(`text:${text}`)]);
  return isLive(key) ? freeKey(prefix, `text:${text}`, isLive) : key;
}

const noPrefix = new Uint8Array();
const dropped: MappedKey = { keys: [], isDisplaced: false };
