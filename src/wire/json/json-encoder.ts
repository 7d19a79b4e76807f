/**
 * Converts JSON text to an encoded `google.protobuf.Value` in one pass, without building objects.
 * The output is exactly what the generated encoder writes for the result of `JSON.parse`. Where that
 * would take more than one pass, the encoder declines, and the caller uses the generated code.
 */
import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../base/bytes.ts';
import { jsonGrowth } from '../../base/limits.ts';
import { endField } from './end-field.ts';
import * as layout from './json-layout.ts';
import { MemberNames } from './member-names.ts';
import { scratchBuffer } from './scratch-buffer.ts';
import { encodedJsonBytesMax, jsonDepthMax } from './value-size.ts';

// Local constants are compiled into the loops below, whereas imports are loaded on every use.
const { nullTag, numberTag, stringTag, boolTag, structTag, listTag } = layout;
const { elementTag, nameTag, memberValueTag, isDigit } = layout;
const { space, quote, comma, minus, point, zero, colon, backslash } = layout;
const { openBracket, closeBracket, openBrace, closeBrace } = layout;

/**
 * Encodes the JSON text of a stored value.
 *
 * @returns a view of the scratch buffer, valid until the next conversion. `undefined` if the text is
 * malformed, exceeds the limit on nesting or encoded size, holds an unpaired surrogate, or has names
 * that {@link MemberNames} rejects.
 */
export function encodeJsonText(text: Uint8Array): Buffer | undefined {
  return isUtf8(text) ? encoder.encode(asBuffer(text)) : undefined;
}

/** The size of an encoded number. A lone digit is the only text that outgrows `jsonGrowth`. */
const numberBytes = 9;
/** An integer with this many digits is exact, so dividing it by a power of ten rounds correctly. */
const exactDigitsMax = 15;
const powersOfTen = Array.from({ length: exactDigitsMax + 1 }, (_, power) => Number(`1e${power}`));
const endOfText = -1;
const noBytes: Buffer = Buffer.alloc(0);

/** Methods that return a boolean return false to decline. */
class JsonEncoder {
  #input = noBytes;
  #output = noBytes;
  readonly #names = new MemberNames();
  #read = 0;
  #written = 0;

  encode(input: Buffer): Buffer | undefined {
    const output = scratchBuffer(input.length * jsonGrowth + numberBytes);
    this.#input = input;
    this.#output = output;
    this.#read = this.#written = 0;
    const isComplete = this.#value(1) && this.#peek() === endOfText;
    this.#input = this.#output = noBytes;
    this.#names.clear();
    if (!isComplete || this.#written > encodedJsonBytesMax) return undefined;
    return output.subarray(0, this.#written);
  }

  #value(depth: number): boolean {
    const first = this.#peek();
    if (first === quote) return this.#string(stringTag);
    if (first === minus || isDigit(first)) return this.#number();
    if (first === openBrace) return depth <= jsonDepthMax && this.#object(depth);
    if (first === openBracket) return depth <= jsonDepthMax && this.#array(depth);
    return (
      this.#literal('true', boolTag, 1) ||
      this.#literal('false', boolTag, 0) ||
      this.#literal('null', nullTag, 0)
    );
  }

  #object(depth: number): boolean {
    const start = this.#fork(structTag);
    const names = this.#names.open();
    this.#read++;
    if (this.#peek() !== closeBrace) {
      do if (!this.#member(depth)) return false;
      while (this.#take(comma));
    }
    this.#join(start);
    return this.#take(closeBrace) && this.#names.close(names);
  }

  #member(depth: number): boolean {
    const start = this.#fork(elementTag);
    if (this.#peek() !== quote || !this.#string(nameTag) || !this.#take(colon)) return false;
    // Protobuf omits an empty name.
    if (this.#written === start + 2) this.#written = start;
    const valueStart = this.#fork(memberValueTag);
    if (!this.#value(depth + 1)) return false;
    this.#join(valueStart);
    this.#join(start);
    return true;
  }

  #array(depth: number): boolean {
    const start = this.#fork(listTag);
    this.#read++;
    if (this.#peek() !== closeBracket) {
      do {
        const itemStart = this.#fork(elementTag);
        if (!this.#value(depth + 1)) return false;
        this.#join(itemStart);
      } while (this.#take(comma));
    }
    this.#join(start);
    return this.#take(closeBracket);
  }

  #string(tag: number): boolean {
    const input = this.#input;
    const output = this.#output;
    const start = this.#fork(tag);
    let read = this.#read + 1;
    let written = start;
    let byte = input[read++] ?? endOfText;
    while (byte !== quote && byte !== backslash && byte >= space) {
      output[written++] = byte;
      byte = input[read++] ?? endOfText;
    }
    if (byte === quote) {
      this.#read = read;
      this.#written = written;
    } else if (!this.#escapedString()) return false;
    if (tag === nameTag) this.#names.add(output, start, this.#written);
    this.#join(start);
    return true;
  }

  /** Leaves a string with escapes to `JSON.parse`. */
  #escapedString(): boolean {
    const input = this.#input;
    let end = this.#read + 1;
    while (end < input.length && input[end] !== quote) end += input[end] === backslash ? 2 : 1;
    let text: string;
    try {
      text = JSON.parse(input.toString('utf8', this.#read, end + 1));
    } catch {
      return false;
    }
    this.#read = end + 1;
    this.#written += this.#output.write(text, this.#written);
    return text.isWellFormed();
  }

  #number(): boolean {
    const input = this.#input;
    const start = this.#read;
    const isNegative = this.#take(minus);
    const wholeStart = this.#read;
    let mantissa = this.#digits(0);
    const wholeDigits = this.#read - wholeStart;
    if (wholeDigits === 0 || (wholeDigits > 1 && input[wholeStart] === zero)) return false;
    let decimals = 0;
    if (input[this.#read] === point) {
      const decimalsStart = ++this.#read;
      mantissa = this.#digits(mantissa);
      decimals = this.#read - decimalsStart;
      if (decimals === 0) return false;
    }
    if (this.#skipExponent() || wholeDigits + decimals > exactDigitsMax) {
      return this.#double(Number(input.toString('latin1', start, this.#read)));
    }
    const size = mantissa / (powersOfTen[decimals] ?? 1);
    return this.#double(isNegative ? -size : size);
  }

  /** Consumes digits, and returns `prefix` with those digits appended. */
  #digits(prefix: number): number {
    const input = this.#input;
    let number = prefix;
    let read = this.#read;
    for (; read < input.length && isDigit(input[read] ?? 0); read++) {
      number = number * 10 + ((input[read] ?? 0) - zero);
    }
    this.#read = read;
    return number;
  }

  /** Returns whether there is an exponent. A malformed one makes `Number` return NaN. */
  #skipExponent(): boolean {
    const input = this.#input;
    const letter = input[this.#read];
    if (letter !== 0x65 && letter !== 0x45) return false;
    const sign = input[++this.#read];
    if (sign === minus || sign === 0x2b) this.#read++;
    this.#digits(0);
    return true;
  }

  #double(value: number): boolean {
    this.#output[this.#written] = numberTag;
    this.#output.writeDoubleLE(value, this.#written + 1);
    this.#written += numberBytes;
    return !Number.isNaN(value);
  }

  #literal(word: string, tag: number, value: number): boolean {
    for (let at = 0; at < word.length; at++) {
      if (this.#input[this.#read + at] !== word.charCodeAt(at)) return false;
    }
    this.#read += word.length;
    this.#output[this.#written++] = tag;
    this.#output[this.#written++] = value;
    return true;
  }

  /** Skips whitespace, and returns the next byte without consuming it. */
  #peek(): number {
    const input = this.#input;
    for (; this.#read < input.length; this.#read++) {
      const byte = input[this.#read] ?? endOfText;
      if (byte > space || !isWhitespace(byte)) return byte;
    }
    return endOfText;
  }

  /** Consumes a punctuation mark if it comes next. */
  #take(mark: number): boolean {
    if (this.#peek() !== mark) return false;
    this.#read++;
    return true;
  }

  /** Starts a length-delimited field with one byte for its length, and returns its payload offset. */
  #fork(tag: number): number {
    this.#output[this.#written] = tag;
    this.#written += 2;
    return this.#written;
  }

  /** Ends the field whose payload begins at `start`. */
  #join(start: number): void {
    this.#written = endField(this.#output, start, this.#written);
  }
}

/**
 * One instance serves all calls. Without a live instance, each full garbage collection would drop
 * the hidden class, and with it the optimized code.
 */
const encoder = new JsonEncoder();

function isWhitespace(byte: number): boolean {
  return byte === space || byte === 0x0a || byte === 0x0d || byte === 0x09;
}
