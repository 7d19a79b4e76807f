/** Generators of JSON, as text and as protobuf, that favor the cases where conversions can differ. */
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { fc } from '../../../support/fast-check.ts';

/** JSON whose objects are lists of members, so that names can repeat and have any order. */
export type JsonTree =
  | { readonly text: string }
  | { readonly items: readonly JsonTree[] }
  | { readonly members: readonly (readonly [string, JsonTree])[] };

const specialNames = ['', 'a', '0', '1', '2', '10', '01', '-1', '4294967294', '4294967295'];
const quoted = (text: string) => JSON.stringify(text);
const string = fc.oneof(
  { weight: 12, arbitrary: fc.string({ maxLength: 8 }).map(quoted) },
  { weight: 6, arbitrary: fc.string({ unit: 'binary', maxLength: 8 }).map(quoted) },
  { weight: 2, arbitrary: fc.integer({ min: 110, max: 130 }).map((n) => quoted('x'.repeat(n))) },
  fc.constantFrom('"\\u0061"', '"\\/\\b\\u0000\\\\"', '"\\ud83d\\ude00"', '"\\ud800"', '"\ufeff"'),
);
const name = fc.oneof(
  { weight: 10, arbitrary: string },
  { weight: 10, arbitrary: fc.constantFrom(...specialNames).map(quoted) },
  fc.constantFrom('"__proto__"', '"\\u005f_proto__"', '"\\u0031"', '"toJSON"', '"constructor"'),
);
const number = fc.oneof(
  fc.integer().map(String),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
  fc.tuple(fc.integer(), fc.nat(8)).map(([digits, scale]) => String(digits / 10 ** scale)),
  fc.tuple(fc.bigInt(-(10n ** 9n), 10n ** 9n), fc.nat(10 ** 9)).map((parts) => parts.join('.')),
  fc.constantFrom('0', '-0', '-0.0', '1.50', '1E+2', '1e-400', '1e400', '12345678901234567890'),
);
const scalar = fc.oneof(string, number, fc.constantFrom('true', 'false', 'null'));

export const jsonTree: fc.Arbitrary<JsonTree> = fc.letrec<{ tree: JsonTree }>((tie) => ({
  tree: fc.oneof(
    { maxDepth: 3 },
    scalar.map((text) => ({ text })),
    fc.array(tie('tree'), { maxLength: 4 }).map((items) => ({ items })),
    fc.array(fc.tuple(name, tie('tree')), { maxLength: 4 }).map((members) => ({ members })),
  ),
})).tree;

/** Formats a tree with `gap` around each token. */
export function textOf(tree: JsonTree, gap = ''): string {
  if ('text' in tree) return gap + tree.text + gap;
  if ('items' in tree) return `${gap}[${tree.items.map((item) => textOf(item, gap))}${gap}]`;
  const members = tree.members.map(([name, part]) => `${gap}${name}${gap}:${textOf(part, gap)}`);
  return `{${members}${gap}}${gap}`;
}

/** Encodes a tree as a `google.protobuf.Value`, keeping the order and repetition of its names. */
export function protobufOf(tree: JsonTree): Buffer {
  const writer = new BinaryWriter();
  if ('items' in tree) {
    writer.uint32(50).fork();
    for (const item of tree.items) writer.uint32(10).bytes(protobufOf(item));
    writer.join();
  } else if ('members' in tree) {
    writer.uint32(42).fork();
    for (const [name, part] of tree.members) {
      writer.uint32(10).fork();
      if (name !== '""' || tree.members.length > 1) writer.uint32(10).string(JSON.parse(name));
      writer.uint32(18).bytes(protobufOf(part)).join();
    }
    writer.join();
  } else {
    const value: unknown = JSON.parse(tree.text);
    if (typeof value === 'string') writer.uint32(26).string(value);
    else if (typeof value === 'number') writer.uint32(17).double(value);
    else writer.uint32(value === null ? 8 : 32).bool(value === true);
  }
  return Buffer.from(writer.finish());
}

/** Overwrites, inserts or removes a byte, or truncates. The bytes are mostly tags and punctuation. */
export const corruption: fc.Arbitrary<(bytes: Uint8Array) => Buffer> = fc
  .tuple(
    fc.noBias(fc.nat(9_999)),
    fc.constantFrom(0, 1, 1, 1, 9_999),
    fc.array(
      fc.oneof(
        fc.nat(255),
        fc.constantFrom(0, 1, 2, 8, 10, 17, 18, 26, 32, 42, 50, 128),
        fc.constantFrom(...Buffer.from('"\\,:[]{}-+.0e')),
      ),
      { maxLength: 1 },
    ),
  )
  .map(([place, removed, inserted]) => (bytes: Uint8Array) => {
    const at = place % (bytes.length + 1);
    const parts = [bytes.subarray(0, at), Buffer.from(inserted), bytes.subarray(at + removed)];
    return Buffer.concat(parts);
  });

/** A catalog like those that applications store. */
export function catalog(count: number): unknown {
  const item = (id: number) => ({ id, name: `é "${id}"`, price: id * 1.25, tags: ['a', null] });
  return { items: Array.from({ length: count }, (_, id) => item(id)), byId: { 1: true, 7: false } };
}
