/** What the codecs written by hand share: field tags, a writer that keeps its memory, and strict text. */
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { asBuffer, decodeText } from '../base/bytes.ts';
import { valueBytesMax } from '../base/limits.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { flatShape, type MessageShape } from './message-shapes.ts';
import { normalizeMessage } from './normalize-message.ts';

/** The tags of protobuf fields, by the way in which their values are written. */
export const varint = (field: number) => field << 3;
export const fixed64 = (field: number) => (field << 3) | 1;
export const bytes = (field: number) => (field << 3) | 2;

/**
 * Writes one message, and keeps the writer's memory for the next one: a new writer starts with 128 bytes
 * and would grow through many buffers, each cleared, copied and thrown away.
 *
 * @param write may write other messages meanwhile.
 * @returns bytes that the caller owns.
 */
export function encodeMessage(write: (writer: BinaryWriter) => void): Buffer {
  const writer = spare ?? new BinaryWriter();
  // Not available while in use, and thrown away if `write` throws: then it is half full.
  spare = undefined;
  write(writer);
  const message = asBuffer(writer.finish());
  if (message.length <= keptBytesMax) spare = writer;
  return message;
}

let spare: BinaryWriter | undefined;

/** A writer with a longer message is not kept. It has at most twice this much memory. */
const keptBytesMax = valueBytesMax + 1024;

/**
 * A reader that refuses text that is not UTF-8. The default replaces the bad bytes, which would make
 * different keys the same and change values on their way.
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
 * @throws QuorateError INVALID_ARGUMENT for bytes that are no such message.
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
