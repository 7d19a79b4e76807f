/**
 * Encodes a JavaScript value as a `google.protobuf.Value`, validating it in the same pass. It writes
 * the bytes itself, which takes a third of the time of the protobuf library's writer.
 */
import { needsExponent } from '../../base/exact-json.ts';
import { valueBytesMax } from '../../base/limits.ts';
import { endField } from './end-field.ts';
import * as layout from './json-layout.ts';
import { scratchBuffer } from './scratch-buffer.ts';
import { encodedJsonBytesMax, jsonDepthMax } from './value-size.ts';

// Local constants are compiled into the loops below, whereas imports are loaded on every use.
const { nullTag, numberTag, stringTag, boolTag, structTag, listTag } = layout;
const { elementTag, nameTag, memberValueTag, textGrowth, space, quote, backslash } = layout;

/**
 * Encodes a value that consists only of plain objects, arrays and JSON scalars, exactly as the
 * generated encoder would.
 *
 * @returns `undefined` if the value has any other part or a number that {@link needsExponent}, if it
 * is invalid, and in a nested call.
 */
export function encodePlainJson(json: unknown): Buffer | undefined {
  return encoder.encode(json);
}

const notPlain = new Error('the value is not plain JSON');
/** The longest number has 25 characters, and is encoded in 9 bytes. Booleans and null differ less. */
const scalarExcessBytes = 16;
/** A character that JSON escapes, or a surrogate. */
const unusualCharacter = /[^ !#-[\]-\ud7ff\ue000-\uffff]/;
/** Up to this length, a loop copies a string faster than a call into Node.js. */
const shortTextLengthMax = 64;
/** `Buffer.write` truncates silently. With this slack, a truncated value exceeds the size limit. */
const slackBytes = 128;
const noBytes: Buffer = Buffer.alloc(0);

/** Each method writes one field at `at`, and returns the offset after it or throws `notPlain`. */
class PlainJsonEncoder {
  #output = noBytes;
  /** By how much the JSON text can exceed the output. It spares most values a `JSON.stringify`. */
  #excessBytes = 0;

  encode(json: unknown): Buffer | undefined {
    // A getter of the value that is being encoded has called the client.
    if (this.#output !== noBytes) return undefined;
    this.#output = scratchBuffer(encodedJsonBytesMax + slackBytes);
    this.#excessBytes = 0;
    try {
      const end = this.#value(0, json, 1);
      if (end > encodedJsonBytesMax) return undefined;
      const mayBeTooLong = end + this.#excessBytes > valueBytesMax;
      if (mayBeTooLong && Buffer.byteLength(JSON.stringify(json)) > valueBytesMax) return undefined;
      return Buffer.from(this.#output.subarray(0, end));
    } catch (error: unknown) {
      if (error === notPlain) return undefined;
      throw error;
    } finally {
      this.#output = noBytes;
    }
  }

  #value(at: number, json: unknown, depth: number): number {
    if (typeof json === 'string') return this.#string(at, stringTag, json);
    if (at > encodedJsonBytesMax) throw notPlain;
    if (typeof json === 'object' && json !== null) {
      if (depth > jsonDepthMax) throw notPlain;
      if (Array.isArray(json)) return this.#list(at, json, depth);
      if (Object.getPrototypeOf(json) !== Object.prototype) throw notPlain;
      return this.#struct(at, json as Record<string, unknown>, depth);
    }
    return this.#scalar(at, json);
  }

  #scalar(at: number, json: unknown): number {
    const output = this.#output;
    this.#excessBytes += scalarExcessBytes;
    if (typeof json === 'number' && Number.isFinite(json) && !needsExponent(json)) {
      output[at] = numberTag;
      return output.writeDoubleLE(json, at + 1);
    }
    if (typeof json !== 'boolean' && json !== null) throw notPlain;
    output[at] = json === null ? nullTag : boolTag;
    output[at + 1] = json ? 1 : 0;
    return at + 2;
  }

  #list(at: number, items: readonly unknown[], depth: number): number {
    const output = this.#output;
    output[at] = listTag;
    let end = at + 2;
    for (const item of items) {
      output[end] = elementTag;
      end = endField(output, end + 2, this.#value(end + 2, item, depth + 1));
    }
    return endField(output, at + 2, end);
  }

  #struct(at: number, record: Record<string, unknown>, depth: number): number {
    const output = this.#output;
    output[at] = structTag;
    let end = at + 2;
    // V8 optimizes this form of the loop, which is a third faster than one over `Object.keys`.
    for (const name in record) {
      // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 does not optimize `Object.hasOwn` here.
      if (!Object.prototype.hasOwnProperty.call(record, name)) continue;
      if (name === '__proto__') throw notPlain;
      output[end] = elementTag;
      // Protobuf omits an empty name.
      const nameEnd = name === '' ? end + 2 : this.#string(end + 2, nameTag, name);
      output[nameEnd] = memberValueTag;
      const valueEnd = this.#value(nameEnd + 2, record[name], depth + 1);
      end = endField(output, end + 2, endField(output, nameEnd + 2, valueEnd));
    }
    return endField(output, at + 2, end);
  }

  #string(at: number, tag: number, text: string): number {
    if (at > encodedJsonBytesMax) throw notPlain;
    const output = this.#output;
    const start = at + 2;
    output[at] = tag;
    if (copyShortAscii(output, start, text)) return endField(output, start, start + text.length);
    if (unusualCharacter.test(text)) {
      if (!text.isWellFormed()) throw notPlain;
      this.#excessBytes += text.length * (textGrowth - 1);
    }
    return endField(output, start, start + output.write(text, start));
  }
}

/**
 * One instance serves all calls. Without a live instance, each full garbage collection would drop
 * the hidden class, and with it the optimized code.
 */
const encoder = new PlainJsonEncoder();

/** Returns false if the text is long, or has a character that is not ASCII or that JSON escapes. */
function copyShortAscii(output: Buffer, start: number, text: string): boolean {
  if (text.length > shortTextLengthMax) return false;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code < space || code > 0x7f || code === quote || code === backslash) return false;
    output[start + at] = code;
  }
  return true;
}
