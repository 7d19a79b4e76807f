/**
 * Converts an encoded `google.protobuf.Value` to JSON text in one pass, without building objects.
 * The output is exactly what `JSON.stringify` gives for the result of the generated decoder. Only the
 * layout that standard encoders write is converted. The decoder declines everything else, including
 * all invalid input, so that the generated code reports every error.
 */
import { isUtf8 } from 'node:buffer';
import { valueBytesMax } from '../../base/limits.ts';
import * as layout from './json-layout.ts';
import { MemberNames } from './member-names.ts';
import { scratchBuffer } from './scratch-buffer.ts';
import { encodedJsonBytesMax, jsonDepthMax } from './value-size.ts';
import { writeAscii, writeNumber } from './write-number.ts';

// Local constants are compiled into the loops below, whereas imports are loaded on every use.
const { nullTag, numberTag, stringTag, boolTag, structTag, listTag } = layout;
const { elementTag, nameTag, memberValueTag, textGrowth } = layout;
const { space, quote, comma, colon, backslash } = layout;
const { openBracket, closeBracket, openBrace, closeBrace } = layout;

/**
 * Decodes a Value to JSON text.
 *
 * @returns a view of the scratch buffer, valid until the next conversion. `undefined` if the Value is
 * malformed or unusually encoded, exceeds a limit on size or nesting, holds a number that JSON text
 * does not preserve, or has names that {@link MemberNames} rejects.
 */
export function decodeJsonText(encoded: Buffer): Buffer | undefined {
  return encoded.length <= encodedJsonBytesMax ? decoder.decode(encoded) : undefined;
}

/** The JSON spelling of each byte up to the last one that needs an escape. */
const escapes = Array.from({ length: backslash + 1 }, (_, byte) =>
  JSON.stringify(String.fromCharCode(byte)).slice(1, -1),
);
const noField = -1;
const noBytes: Buffer = Buffer.alloc(0);

/** Methods that return a boolean return false to decline. */
class JsonDecoder {
  #input = noBytes;
  /** May be too short for oversized text. Writes beyond its end have no effect, but are counted. */
  #output = noBytes;
  readonly #names = new MemberNames();
  #read = 0;
  #written = 0;

  decode(input: Buffer): Buffer | undefined {
    const output = scratchBuffer(Math.min(input.length * textGrowth, valueBytesMax));
    this.#input = input;
    this.#output = output;
    this.#read = this.#written = 0;
    const isComplete = this.#value(input.length, 1);
    this.#input = this.#output = noBytes;
    this.#names.clear();
    if (!isComplete || this.#written > valueBytesMax) return undefined;
    const text = output.subarray(0, this.#written);
    return isUtf8(text) ? text : undefined;
  }

  /** Converts a Value that consists of one field and ends at `end`. */
  #value(end: number, depth: number): boolean {
    if (end - this.#read < 2) return false;
    const tag = this.#input[this.#read] ?? 0;
    if (tag === numberTag) return this.#number(end);
    if (tag === boolTag || tag === nullTag) return this.#literal(tag, end);
    if (this.#enter(tag, end) !== end) return false;
    if (tag === stringTag) {
      this.#string(end);
      return true;
    }
    if (depth > jsonDepthMax) return false;
    if (tag === structTag) return this.#struct(end, depth);
    return tag === listTag && this.#list(end, depth);
  }

  #struct(end: number, depth: number): boolean {
    const names = this.#names.open();
    this.#output[this.#written++] = openBrace;
    for (const start = this.#read; this.#read < end;) {
      if (this.#read > start) this.#output[this.#written++] = comma;
      if (!this.#member(this.#enter(elementTag, end), depth)) return false;
    }
    this.#output[this.#written++] = closeBrace;
    return this.#names.close(names);
  }

  #member(end: number, depth: number): boolean {
    // Protobuf may omit an empty name.
    const hasName = this.#input[this.#read] === nameTag;
    const nameEnd = hasName ? this.#enter(nameTag, end) : this.#read;
    if (end === noField || nameEnd === noField) return false;
    this.#names.add(this.#input, this.#read, nameEnd);
    this.#string(nameEnd);
    this.#output[this.#written++] = colon;
    return this.#enter(memberValueTag, end) === end && this.#value(end, depth + 1);
  }

  #list(end: number, depth: number): boolean {
    this.#output[this.#written++] = openBracket;
    for (const start = this.#read; this.#read < end;) {
      if (this.#read > start) this.#output[this.#written++] = comma;
      if (!this.#value(this.#enter(elementTag, end), depth + 1)) return false;
    }
    this.#output[this.#written++] = closeBracket;
    return true;
  }

  #string(end: number): void {
    const input = this.#input;
    const output = this.#output;
    let written = this.#written;
    output[written++] = quote;
    for (let read = this.#read; read < end; read++) {
      const byte = input[read] ?? 0;
      if (byte >= space && byte !== quote && byte !== backslash) output[written++] = byte;
      else written = writeAscii(output, written, escapes[byte] ?? '');
    }
    output[written++] = quote;
    this.#read = end;
    this.#written = written;
  }

  #number(end: number): boolean {
    if (end - this.#read !== 9) return false;
    const value = this.#input.readDoubleLE(this.#read + 1);
    this.#read = end;
    this.#written = writeNumber(this.#output, this.#written, value);
    return Number.isFinite(value) && !Object.is(value, -0);
  }

  #literal(tag: number, end: number): boolean {
    const flag = this.#input[this.#read + 1] ?? 0;
    const word = tag === nullTag ? 'null' : flag === 0 ? 'false' : 'true';
    this.#written = writeAscii(this.#output, this.#written, word);
    this.#read += 2;
    return this.#read === end && flag <= 1;
  }

  /**
   * Consumes the tag and length of a length-delimited field.
   *
   * @returns the end of the field; `noField` if it has another tag or extends beyond `limit`.
   */
  #enter(tag: number, limit: number): number {
    const input = this.#input;
    let read = this.#read;
    if (input[read++] !== tag) return noField;
    let length = 0;
    let shift = 0;
    let byte: number;
    // Every length runs every operation here, so the first long one does not deoptimize the callers.
    do {
      byte = input[read++] ?? 0;
      length |= (byte & 0x7f) << shift;
      shift += 7;
    } while (shift < 28 && byte > 0x7f);
    this.#read = read;
    return byte <= 0x7f && read + length <= limit ? read + length : noField;
  }
}

/**
 * One instance serves all calls. Without a live instance, each full garbage collection would drop
 * the hidden class, and with it the optimized code.
 */
const decoder = new JsonDecoder();
