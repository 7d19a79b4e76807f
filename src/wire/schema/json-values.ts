/**
 * Converts messages between ProtoJSON and protobuf while keeping stored JSON values away from the
 * reflection library. The library allocates about a kilobyte for each element of a value, so one
 * valid value could exhaust the heap. It sees an index instead, and the generated codec handles
 * the value.
 */
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf';
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { Value } from '../../../generated/google/protobuf/struct.ts';
import { LongNumber } from '../../base/exact-json.ts';
import { parseZonedTime } from '../../runtime/format-time.ts';
import { checkEntryCount } from '../codecs/entry-proto.ts';
import { exactJsonText, valueFromWire } from '../value-proto.ts';

const valueType = 'google.protobuf.Value';

/**
 * Encodes a ProtoJSON message with `convert`. The message may contain {@link LongNumber}s.
 *
 * @throws QuorateError INVALID_VALUE before any conversion if the message has an invalid value.
 */
export function encodeAroundValues(
  type: DescMessage,
  json: unknown,
  convert: (json: unknown) => Uint8Array,
): Uint8Array {
  const { entries } = Object(json);
  if (Array.isArray(entries) && 'entries' in type.field) checkEntryCount(entries.length);
  const values: unknown[] = [];
  const indexed = replaceInJson(type, json, (value) => {
    valueFromWire({ $case: 'json', value });
    return values.push(value) - 1;
  });
  const bytes = convert(indexed);
  return values.length === 0
    ? bytes
    : replaceInBytes(type, bytes, (index) => values[Number(index)]);
}

/** Decodes a protobuf message to ProtoJSON with `convert`. */
export function decodeAroundValues(
  type: DescMessage,
  bytes: Uint8Array,
  convert: (bytes: Uint8Array) => unknown,
): unknown {
  const values: unknown[] = [];
  const json = convert(replaceInBytes(type, bytes, (value) => values.push(value) - 1));
  return values.length === 0 ? json : replaceInJson(type, json, (index) => values[Number(index)]);
}

type Replace = (value: unknown) => unknown;

function replaceInJson(type: DescMessage, json: unknown, replace: Replace): unknown {
  if (type.typeName === valueType) return replace(json);
  if (typeof json !== 'object' || json === null || Array.isArray(json)) return json;
  const members = Object.entries(json).map(([name, member]: [string, unknown]) => {
    const field = type.fields.find((each) => each.jsonName === name || each.name === name);
    const form = field && typeof member === 'string' && missedForm(field, member);
    if (form) throw new Error(`cannot decode ${field} from JSON: expected ${form}`);
    const text = field?.message?.typeName === valueType ? exactJsonText(member) : undefined;
    // If the message has both fields, the library must still see both.
    if (text !== undefined) return ['jsonText' in json ? 'json_text' : 'jsonText', text];
    if (field?.fieldKind === 'message')
      return [name, replaceInJson(field.message, member, replace)];
    const itemType = field?.message;
    if (itemType === undefined || !Array.isArray(member)) return [name, exactScalar(member, field)];
    return [name, member.map((item) => replaceInJson(itemType, item, replace))];
  });
  return Object.fromEntries(members);
}

/** The form that a field's text lacks, in cases where the library would read another value. */
function missedForm({ name, scalar, message }: DescField, text: string): string | false {
  if (message?.name === 'Duration') return /\ds./s.test(text) && 'seconds such as "1.5s"';
  if (message?.name === 'Timestamp')
    return parseZonedTime(text) === undefined && 'a valid time such as "2030-01-31T12:00:00Z"';
  if (name === 'key' && scalar === ScalarType.UINT32)
    return text !== String(Number(text)) && 'number in plain digits; send text as text_key';
  if (scalar !== ScalarType.BYTES) return false;
  const digits = text
    .replace(/[\r\n=]/g, '')
    .replaceAll('+', '-')
    .replaceAll('/', '_');
  return Buffer.from(text, 'base64').toString('base64url') !== digits && 'base64';
}

/** ProtoJSON also accepts a number as a string, and only then does the library read it exactly. */
function exactScalar(json: unknown, field: DescField | undefined): unknown {
  if (json instanceof LongNumber && !json.isRounded) return exactScalar(Number(json.text), field);
  const isUnsafe = typeof json === 'number' && Math.abs(json) > Number.MAX_SAFE_INTEGER;
  if (!isUnsafe && !(json instanceof LongNumber)) return json;
  const text = json instanceof LongNumber ? json.text : String(json);
  const isText = field?.scalar === ScalarType.STRING || field?.scalar === ScalarType.BYTES;
  return isText ? Number(text) : text;
}

function replaceInBytes(type: DescMessage, bytes: Uint8Array, replace: Replace): Uint8Array {
  if (type.typeName === valueType) {
    return Value.encode(Value.wrap(replace(Value.unwrap(Value.decode(bytes))))).finish();
  }
  const reader = new BinaryReader(bytes);
  const parts: Uint8Array[] = [];
  let copiedTo = 0;
  while (reader.pos < reader.len) {
    const [number, wireType] = reader.tag();
    const field = type.fields.find((each) => each.number === number);
    if (!field?.message || field.fieldKind === 'map' || wireType !== WireType.LengthDelimited) {
      reader.skip(wireType, number);
      continue;
    }
    const start = reader.pos;
    const original = reader.bytes();
    const replaced = replaceInBytes(field.message, original, replace);
    if (replaced === original) continue;
    parts.push(bytes.subarray(copiedTo, start), new BinaryWriter().bytes(replaced).finish());
    copiedTo = reader.pos;
  }
  return parts.length === 0 ? bytes : Buffer.concat([...parts, bytes.subarray(copiedTo)]);
}
