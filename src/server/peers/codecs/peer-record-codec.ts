/** Codecs for the records, versions and proposals of peer.proto, and shared decoding helpers. */

import { BinaryReader, type BinaryWriter } from '@bufbuild/protobuf/wire';
import { Record_Kind } from '../../../../generated/quorate/internal/v1/peer.ts';
import { isKeyLength, keyBytesMax, storedValueBytesMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { isRequestId } from '../../../model/attempt.ts';
import { nodeNameAt } from '../../../model/node-names.ts';
import { type Version, versionWith } from '../../../model/version.ts';
import {
  droppedValue,
  expiringValue,
  type Origin,
  type Value,
  type VersionedValue,
} from '../../../model/versioned-value.ts';
import { enumWords } from '../../../wire/enum-words.ts';
import type { KeyedVersion } from '../../protocol/data-messages.ts';
import type { KeyedProposal } from '../../protocol/paxos-messages.ts';
import type { ComparedVersion, VersionDifference } from '../../protocol/repair-messages.ts';
import {
  differenceTags,
  keyedProposalTags,
  keyedVersionTags,
  recordTags,
  requestTags,
  versionTags,
} from './field-tags.ts';

/** A protobuf reader with a fast path for node names. */
export class PeerReader extends BinaryReader {
  readonly #message: Buffer;

  constructor(message: Buffer) {
    super(message);
    this.#message = message;
  }

  /** Reads a string field that holds a node name. */
  nodeName(): string {
    const length = this.uint32();
    const start = this.pos;
    this.pos += length;
    if (this.pos > this.len) throw new RangeError('a name that ends outside its message');
    return nodeNameAt(this.#message, start, this.pos);
  }
}

const kinds = enumWords(Record_Kind);

export function writeRecord(writer: BinaryWriter, record: VersionedValue): void {
  const { version, value, origin } = record;
  writer.fork();
  writer.uint32(recordTags.clock).fixed64(version.clock);
  writer.uint32(recordTags.node).string(version.node);
  writer
    .uint32(recordTags.kind)
    .uint32(kinds.values[value?.isDropped ? 'dropped' : (value?.kind ?? 'tombstone')]);
  if (value !== undefined && value.bytes.length > 0)
    writer.uint32(recordTags.value).bytes(value.bytes);
  if (value?.expireTimeMs !== undefined) {
    writer.uint32(recordTags.expireTimeMs).fixed64(BigInt(value.expireTimeMs));
  }
  if (origin !== undefined) {
    writer.uint32(recordTags.number).uint64(version.number ?? 0);
    writer.uint32(recordTags.madeAt).fixed64(origin.madeAt);
    writer.uint32(recordTags.requestId).string(origin.requestId);
    if (origin.keyAbsentSince !== undefined)
      writer.uint32(recordTags.keyAbsentSince).fixed64(origin.keyAbsentSince);
  }
  writer.join();
}

export function readRecord(reader: PeerReader): VersionedValue {
  const end = endOf(reader);
  let clock = 0n;
  let node = '';
  let kind = 0;
  let value: Uint8Array = noBytes;
  let expireTimeMs = 0;
  let origin: NumberedOrigin | undefined;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === recordTags.clock) clock = BigInt(reader.fixed64());
    else if (tag === recordTags.node) node = reader.nodeName();
    else if (tag === recordTags.kind) kind = reader.uint32();
    else if (tag === recordTags.value) value = reader.bytes();
    else if (tag === recordTags.expireTimeMs) expireTimeMs = Number(reader.fixed64());
    else {
      origin ??= { number: 0, madeAt: 0n, requestId: '', keyAbsentSince: undefined };
      readOriginPart(tag, reader, origin);
    }
  }
  check(node !== '' && node.length <= nodeNameLengthMax, 'a version without a node');
  check(value.length <= storedValueBytesMax, 'a value that is too long');
  check(expireTimeMs <= Number.MAX_SAFE_INTEGER, 'an expiry time that is out of range');
  const stored = storedValue(kind, value, expireTimeMs);
  if (origin === undefined) return { version: { clock, node }, value: stored };
  const { number, ...others } = origin;
  check(
    number > 0 && isRequestId(origin.requestId),
    'a conditional write with an invalid version or request ID',
  );
  return { version: { clock, node, number }, value: stored, origin: others };
}

/** The fields that only the record of a conditional write has. */
type NumberedOrigin = { -readonly [Name in keyof Origin]: Origin[Name] } & { number: number };

function readOriginPart(tag: number, reader: PeerReader, origin: NumberedOrigin): void {
  if (tag === recordTags.number) origin.number = readNumber(reader);
  else if (tag === recordTags.madeAt) origin.madeAt = BigInt(reader.fixed64());
  else if (tag === recordTags.requestId) origin.requestId = reader.string();
  else if (tag === recordTags.keyAbsentSince) origin.keyAbsentSince = BigInt(reader.fixed64());
  else reader.skip(tag & 7, tag >>> 3);
}

/** Reads the `number` field of a version. */
export function readNumber(reader: PeerReader): number {
  const number = Number(reader.uint64());
  check(Number.isSafeInteger(number), 'a version with a number that is too large');
  return number;
}

/** Writes a version or a ballot as a nested Version message. */
export function writeVersionMessage(writer: BinaryWriter, version: Version): void {
  writer.fork();
  writer.uint32(versionTags.clock).fixed64(version.clock);
  writer.uint32(versionTags.node).string(version.node);
  if (version.number !== undefined) writer.uint32(versionTags.number).uint64(version.number);
  writer.join();
}

/** Reads a version, or a ballot. */
export function readVersionMessage(reader: PeerReader): Version {
  const end = endOf(reader);
  let clock = 0n;
  let node = '';
  let number = 0;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === versionTags.clock) clock = BigInt(reader.fixed64());
    else if (tag === versionTags.node) node = reader.nodeName();
    else if (tag === versionTags.number) number = readNumber(reader);
    else reader.skip(tag & 7, tag >>> 3);
  }
  check(node.length <= nodeNameLengthMax, 'a version whose node name is too long');
  return versionWith(clock, node, number);
}

export function writeKeyedProposal(writer: BinaryWriter, proposal: KeyedProposal): void {
  writer.fork();
  writer.uint32(keyedProposalTags.key).bytes(proposal.key);
  writeVersionMessage(writer.uint32(keyedProposalTags.ballot), proposal.ballot);
  writeRecord(writer.uint32(keyedProposalTags.record), proposal.record);
  writer.join();
}

export function readKeyedProposal(reader: PeerReader): KeyedProposal {
  const end = endOf(reader);
  let key: Uint8Array = noBytes;
  let ballot: Version | undefined;
  let record: VersionedValue | undefined;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === keyedProposalTags.key) key = reader.bytes();
    else if (tag === keyedProposalTags.ballot) ballot = readVersionMessage(reader);
    else if (tag === keyedProposalTags.record) record = readRecord(reader);
    else reader.skip(tag & 7, tag >>> 3);
  }
  check(ballot !== undefined && record !== undefined, 'an empty proposal');
  return { key: validKey(key), ballot, record };
}

/** Writes a key and its version, if it has one. */
export function writeKeyedVersion(writer: BinaryWriter, { key, version }: ComparedVersion): void {
  writer.fork();
  writer.uint32(keyedVersionTags.key).bytes(key);
  writeVersion(writer, version);
  writer.join();
}

/** Reads a key and its version, if it has one. */
export function readComparedVersion(reader: PeerReader): ComparedVersion {
  const { key, version } = readVersioned(reader);
  return { key: validKey(key), version };
}

export function readKeyedVersion(reader: PeerReader): KeyedVersion {
  const { key, version } = readComparedVersion(reader);
  check(version !== undefined, 'a version without a node');
  return { key, version };
}

export function writeDifference(writer: BinaryWriter, difference: VersionDifference): void {
  writer.fork();
  writer.uint32(differenceTags.index).uint32(difference.index);
  writeVersion(writer, difference.version);
  writer.join();
}

export function readDifference(reader: PeerReader): VersionDifference {
  const { index, version } = readVersioned(reader);
  return { index, version };
}

/** Reads a KeyedVersion, which has a key, or a VersionDifference, which has an index. */
function readVersioned(reader: PeerReader) {
  const end = endOf(reader);
  let key: Uint8Array = noBytes;
  let index = 0;
  let clock = 0n;
  let node = '';
  let number = 0;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === keyedVersionTags.key) key = reader.bytes();
    else if (tag === differenceTags.index) index = reader.uint32();
    else if (tag === keyedVersionTags.clock) clock = BigInt(reader.fixed64());
    else if (tag === keyedVersionTags.node) node = reader.nodeName();
    else if (tag === keyedVersionTags.number) number = readNumber(reader);
    else reader.skip(tag & 7, tag >>> 3);
  }
  return { key, index, version: versionOf(clock, node, number) };
}

function writeVersion(writer: BinaryWriter, version: Version | undefined): void {
  if (version === undefined) return;
  writer.uint32(keyedVersionTags.clock).fixed64(version.clock);
  writer.uint32(keyedVersionTags.node).string(version.node);
  if (version.number !== undefined) writer.uint32(keyedVersionTags.number).uint64(version.number);
}

function storedValue(kind: number, value: Uint8Array, expireTimeMs: number): Value | undefined {
  const known = kinds.words[kind];
  check(known !== undefined, 'a record of an unknown kind');
  if (known === 'tombstone') return undefined;
  if (known === 'dropped') {
    check(expireTimeMs > 0, 'an expired value without an expiry time');
    return droppedValue(expireTimeMs);
  }
  return expiringValue(
    { kind: known, bytes: value },
    expireTimeMs === 0 ? undefined : expireTimeMs,
  );
}

const nodeNameLengthMax = 63;

export const noBytes = new Uint8Array();

/** Builds a version from decoded fields. An empty node name means that there is no version. */
export function versionOf(clock: bigint, node: string, number: number): Version | undefined {
  check(node.length <= nodeNameLengthMax, 'a version whose node name is too long');
  return node === '' ? undefined : versionWith(clock, node, number);
}

/** Reads a length prefix and returns the offset at which the nested message ends. */
export function endOf(reader: PeerReader): number {
  const length = reader.uint32();
  check(reader.pos + length <= reader.len, 'a truncated message');
  return reader.pos + length;
}

/** Skips a malformed item and returns its ID, which is always the first field, or 0 if absent. */
export function readId(reader: PeerReader, start: number, end: number): number {
  reader.pos = start;
  const id = start < end && reader.uint32() === requestTags.id ? reader.uint32() : 0;
  reader.pos = end;
  return id;
}

/** Validates peer input. @throws QuorateError INVALID_ARGUMENT if `condition` is false. */
export function check(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new QuorateError('INVALID_ARGUMENT', {}, `a peer sent ${problem}`);
}

export function validKey(key: Uint8Array): Uint8Array {
  check(isKeyLength(key.length), 'a key of invalid length');
  return key;
}

/** Validates the bounds of a range. A bound can be a key's successor, which is one byte longer. */
export function checkBounds(...bounds: readonly Uint8Array[]): void {
  for (const { length } of bounds)
    check(length <= keyBytesMax + 1, 'a range bound that is too long');
}

/** Inverts a name-to-number map into an array indexed by number. */
export function invert<Name extends string>(
  numbers: Readonly<Record<Name, number>>,
): readonly (Name | undefined)[] {
  const names: (Name | undefined)[] = [];
  for (const name of Object.keys(numbers) as Name[]) names[numbers[name]] = name;
  return names;
}
