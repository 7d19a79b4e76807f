/**
 * A stream keeps its request in memory while it is open, including any unknown fields. The quotas
 * count streams rather than their bytes, so these requests have a much lower size limit than others.
 */
import { QuorateError } from '../../../base/quorate-error.ts';
import { methods } from '../../../wire/methods.ts';

/** The limit for a server-streaming method. The largest valid request fits, also as JSON. */
export function streamRequestBytesMax(path: string): number {
  // A watch position lists up to 256 nodes, and a list request has up to three keys.
  const isRange = path === methods.watch.path || path === methods.list.path;
  return (isRange ? 48 : 16) * 1024;
}

/** The error for a request that exceeds the method's limit; `undefined` if it fits. */
export function streamRequestError(path: string, { length }: Uint8Array): QuorateError | undefined {
  const bytesMax = streamRequestBytesMax(path);
  if (length <= bytesMax) return undefined;
  const message = `the request has ${length} bytes, which exceeds the limit of ${bytesMax} bytes for ${path}`;
  return new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}
