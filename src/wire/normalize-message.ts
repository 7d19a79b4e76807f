/**
 * Closes the gaps between the generated decoders and the protobuf wire format. Those decoders stop silently
 * at tag 0 or a stray end-group tag, let a field overrun its enclosing message, replace a repeated
 * occurrence of a message field instead of merging it, and drop a JSON member named `__proto__`.
 */
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { asBuffer } from '../base/bytes.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { jsonMemberShape, type MessageShape } from './message-shapes.ts';

const depthMax = 100;
/** Merging copies the message once per nesting level. Standard encoders never need it. */
const mergedBytesMax = 256 * 1024;
const prototypeName = Buffer.from('__proto__');

/**
 * Returns equivalent bytes that the generated decoder reads correctly: normally `message` itself.
 *
 * @throws Error for a malformed message; QuorateError INVALID_VALUE for a member named `__proto__`.
 */
export function normalizeMessage(message: Buffer, shape: MessageShape): Buffer {
  const mustMerge = validate(new BinaryReader(message), message.length, shape, 0);
  if (!mustMerge) return message;
  if (message.length <= mergedBytesMax) return asBuffer(merge(message, shape));
  throw new Error(
    `a message over ${mergedBytesMax} bytes must not repeat a singular message field`,
  );
}

/** @returns whether a singular message field occurs more than once, at any depth. */
function validate(reader: BinaryReader, end: number, shape: MessageShape, depth: number): boolean {
  if (depth >= depthMax) throw new Error('protobuf decode recursion limit exceeded');
  let seenFields = 0;
  let mustMerge = false;
  while (reader.pos < end) {
    const [field, type] = reader.tag();
    const nested = type === WireType.LengthDelimited ? shape.nested[field] : undefined;
    if (nested === undefined) {
      skipScalar(reader, shape, field, type);
      continue;
    }
    if (validate(reader, reader.uint32() + reader.pos, nested, depth + 1)) mustMerge = true;
    if (field !== shape.repeated && (seenFields & (1 << field)) !== 0) mustMerge = true;
    seenFields |= 1 << field;
  }
  if (reader.pos !== end) throw new Error('a field extends past the end of its message');
  return mustMerge;
}

function skipScalar(
  reader: BinaryReader,
  shape: MessageShape,
  field: number,
  type: WireType,
): void {
  if (type !== WireType.LengthDelimited) return void reader.skip(type, field);
  const start = reader.pos;
  const length = reader.uint32();
  if (shape !== jsonMemberShape || field !== 1 || length !== prototypeName.length) {
    reader.pos += length;
    return;
  }
  reader.pos = start;
  if (!prototypeName.equals(reader.bytes())) return;
  const message = 'json has a member named __proto__, which cannot be carried';
  throw QuorateError.invalid('json', message, 'INVALID_VALUE');
}

/** Joins the occurrences of each singular message field: concatenating encodings merges messages. */
function merge(message: Uint8Array, shape: MessageShape): Uint8Array {
  const reader = new BinaryReader(message);
  const writer = new BinaryWriter();
  const partsByTag = new Map<number, Uint8Array[]>();
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    const tag = (field << 3) | type;
    const rivals = shape.oneof?.includes(tag) ? shape.oneof.filter((other) => other !== tag) : [];
    for (const rival of rivals) partsByTag.delete(rival);
    const nested = type === WireType.LengthDelimited ? shape.nested[field] : undefined;
    if (nested === undefined) writer.tag(field, type).raw(reader.skip(type, field));
    else if (field === shape.repeated) writer.tag(field, type).bytes(merge(reader.bytes(), nested));
    else if (partsByTag.has(tag)) partsByTag.get(tag)?.push(reader.bytes());
    else partsByTag.set(tag, [reader.bytes()]);
  }
  for (const [tag, parts] of partsByTag) {
    writer.uint32(tag).bytes(merge(Buffer.concat(parts), shape.nested[tag >>> 3] as MessageShape));
  }
  return writer.finish();
}
