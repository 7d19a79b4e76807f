/**
 * Converts text files to UTF-8, whole or as a stream. Windows editors add a byte order mark (BOM),
 * and PowerShell and spreadsheets write UTF-16.
 *
 * UTF-8 input passes through unvalidated and line endings are unchanged: only the parser of a format
 * knows whether a byte belongs to a comment, a quoted value or one bad record among good ones.
 */
import { TextDecoder } from 'node:util';
import { QuorateError } from '../base/quorate-error.ts';

/** Converts a complete file to UTF-8 without a BOM. @throws QuorateError CONFIGURATION */
export function toUtf8(bytes: Uint8Array, path: string): Buffer {
  return new Utf8Transcoder(path).convert(bytes, true);
}

/** Like {@link toUtf8}, in constant memory. Chunks may split characters anywhere. */
export async function* toUtf8Stream(
  chunks: AsyncIterable<Uint8Array>,
  path: string,
): AsyncGenerator<Buffer> {
  const transcoder = new Utf8Transcoder(path);
  for await (const chunk of chunks) {
    const converted = transcoder.convert(chunk, false);
    if (converted.length > 0) yield converted;
  }
  const tail = transcoder.convert(new Uint8Array(), true);
  if (tail.length > 0) yield tail;
}

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be' | 'utf-32';

const signatureBytes = 4;
const utf8Bom = Buffer.of(0xef, 0xbb, 0xbf);

/** Detects the encoding from the BOM, or else from the zero bytes of two Latin characters. */
function detectEncoding(head: Buffer): Encoding {
  const signature = head.toString('hex', 0, signatureBytes);
  if (signature === 'fffe0000' || signature === '0000feff') return 'utf-32';
  if (/^(fffe|((?!00)..00){2})/.test(signature)) return 'utf-16le';
  if (/^(feff|(00(?!00)..){2})/.test(signature)) return 'utf-16be';
  return 'utf-8';
}

class Utf8Transcoder {
  readonly #path: string;
  /** Input held back until it is long enough to detect the encoding; then `undefined`. */
  #head: Buffer | undefined = Buffer.alloc(0);
  #utf16: TextDecoder | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  convert(chunk: Uint8Array, isLast: boolean): Buffer {
    if (this.#head === undefined) return this.#decode(chunk, isLast);
    const head = Buffer.concat([this.#head, chunk]);
    this.#head = head.length < signatureBytes && !isLast ? head : undefined;
    if (this.#head !== undefined) return Buffer.alloc(0);
    const encoding = detectEncoding(head);
    if (encoding === 'utf-32') throw this.#error('UTF-32 is not supported; save the file as UTF-8');
    if (encoding !== 'utf-8') this.#utf16 = new TextDecoder(encoding, { fatal: true });
    const hasUtf8Bom = head.subarray(0, utf8Bom.length).equals(utf8Bom);
    return this.#decode(hasUtf8Bom ? head.subarray(utf8Bom.length) : head, isLast);
  }

  #decode(chunk: Uint8Array, isLast: boolean): Buffer {
    if (this.#utf16 === undefined) return Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    try {
      return Buffer.from(this.#utf16.decode(chunk, { stream: !isLast }));
    } catch {
      throw this.#error('invalid UTF-16; the file is truncated or mixes encodings');
    }
  }

  #error(reason: string): QuorateError {
    return new QuorateError('CONFIGURATION', { path: this.#path }, `${this.#path}: ${reason}`);
  }
}
