import { gunzipSync } from 'node:zlib';
import { QuorateError } from '../../../base/quorate-error.ts';

/**
 * Decompresses a request message, stopping at `bytesMax`. It is synchronous so that concurrent
 * requests cannot multiply that bound. Empty input stays empty, as the Connect protocol requires.
 *
 * @returns `undefined` if the result would exceed `bytesMax`.
 * @throws QuorateError INVALID_ARGUMENT if the data is corrupt or truncated.
 */
export function gunzip(compressed: Buffer, bytesMax: number): Buffer | undefined {
  if (compressed.length === 0) return compressed;
  try {
    return gunzipSync(compressed, { maxOutputLength: bytesMax });
  } catch (error: unknown) {
    const { code, message: reason } = error as NodeJS.ErrnoException;
    if (code === 'ERR_BUFFER_TOO_LARGE') return undefined;
    const message = `the request is not valid gzip data: ${reason}`;
    throw new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
  }
}
