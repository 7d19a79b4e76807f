/** Shared by the hand-written codecs: field tags, a reusable writer and strict decoding. */
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { asBuffer, decodeText } from '../../base/bytes.ts';
import { valueBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { flatShape, type MessageShape } from './message-shapes.ts';
import { normalizeMessage } from './normalize-message.ts';

/** Field tags by wire type. */
export const varint = (field: number) => field << 3;
export const fixed64 = (field: number) => (field << 3) | 1;
export const bytes = (field: number) => (field << 3) | 2;

/**
 * Encodes a message with a reused writer. A new writer starts at 128 bytes and would reallocate
 * repeatedly as it grows.
 *
 * @param write may call `encodeMessage` itself.
 * @returns bytes that the caller owns.
 */
export function encodeMessage(write: (writer: BinaryWriter) => void): Buffer {
  const writer = spare ?? new BinaryWriter();
  // Nested calls must not share the writer. If `write` throws, the partial output is discarded.
  spare = undefined;
  write(writer);
  const message = asBuffer(writer.finish());
  if (message.length <= reusableBytesMax) spare = writer;
  return message;
}

let spare: BinaryWriter | undefined;

/** A writer is not reused after a larger message. It retains at most twice this much memory. */
const reusableBytesMax = valueBytesMax + 1024;

/**
 * A reader that rejects invalid UTF-8. The default reader substitutes replacement characters, which
 * would merge distinct keys and alter values.
 */
export function strictReader(bytes: Buffer): BinaryReader {
  return new BinaryReader(bytes, (part) => {
    const text = decodeText(part);
    if (text !== undefined) return text;
    throw new QuorateError('INVALID_ARGUMENT', {}, 'a text field is not UTF-8');
  });
}

/** Generated code that decodes a message. */
export type StrictDecoder<Message> = (reader: BinaryReader) => Message;

/**
 * Decodes a message with generated code.
 *
 * @throws QuorateError INVALID_ARGUMENT if the message is malformed.
 */
export function decodeStrictly<Message>(
  decoder: StrictDecoder<Message>,
  bytes: Buffer,
  shape: MessageShape = flatShape,
): Message {
  try {
    return decoder(strictReader(normalizeMessage(bytes, shape)));
  } catch (error: unknown) {
    if (error instanceof QuorateError && error.code === 'INVALID_VALUE') throw error;
    const reason = error instanceof Error ? error.message : String(error);
    throw new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false, reason });
  }
}
