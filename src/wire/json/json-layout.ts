/** The bytes that the JSON encoders and decoders share: protobuf tags and JSON punctuation. */

/** Tags of the `kind` oneof of `google.protobuf.Value`. */
export const nullTag = 8;
export const numberTag = 17;
export const stringTag = 26;
export const boolTag = 32;
export const structTag = 42;
export const listTag = 50;
/** Tag of a member of a Struct, and of an item of a ListValue. */
export const elementTag = 10;
/** Tags within a member. */
export const nameTag = 10;
export const memberValueTag = 18;

export const space = 0x20;
export const quote = 0x22;
export const comma = 0x2c;
export const minus = 0x2d;
export const point = 0x2e;
export const zero = 0x30;
export const colon = 0x3a;
export const openBracket = 0x5b;
export const backslash = 0x5c;
export const closeBracket = 0x5d;
export const openBrace = 0x7b;
export const closeBrace = 0x7d;

/** How much longer text may be than its Value: a control character becomes an escape like `\u0000`. */
export const textGrowth = 6;

export function isDigit(byte: number): boolean {
  return byte >= zero && byte <= zero + 9;
}
