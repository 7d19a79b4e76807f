import { BinaryReader } from '@bufbuild/protobuf/wire';

/** Reads the first length-delimited protobuf field with this number. */
export function fieldOf(message: Uint8Array | undefined, number: number): Uint8Array | undefined {
  const reader = new BinaryReader(message ?? new Uint8Array());
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag();
    if (field === number && wireType === bytesWireType) return reader.bytes();
    reader.skip(wireType, field);
  }
  return undefined;
}

const bytesWireType = 2;

/** The tag of a length-delimited field. */
export function tag(field: number): number {
  return (field << 3) | bytesWireType;
}

/** Reads the first varint field with this number; 0 if it is absent. */
export function numberOf(message: Uint8Array | undefined, number: number): number {
  const reader = new BinaryReader(message ?? new Uint8Array());
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag();
    if (field === number) return Number(reader.int64());
    reader.skip(wireType, field);
  }
  return 0;
}

/** The tag of a varint field. */
export function numberTag(number: number): number {
  return number << 3;
}
