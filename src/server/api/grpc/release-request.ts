import type { Http2Stream } from 'node:http2';
import { ownedBytes } from '../../../base/bytes.ts';
import { headBytes } from '../request/envelopes.ts';
import type { RequestQuota } from '../request/request-quota.ts';

const nextMessageStart = Buffer.of(0);

/**
 * Frees the bytes of a request once it has ended. grpc-js keeps the chunks of a call's last message
 * until another message begins, which on a server stream is never. It therefore receives the first
 * byte of one more message, which it never completes.
 *
 * @param giveUp aborts the call.
 */
export function releaseRequest(stream: Http2Stream, quota: RequestQuota, giveUp: () => void): void {
  let head = Buffer.alloc(0);
  let receivedBytes = 0;
  stream.on('data', (chunk: Buffer) => {
    receivedBytes += chunk.length;
    if (head.length < headBytes)
      head = ownedBytes(Buffer.concat([head, chunk.subarray(0, headBytes)]));
  });
  // Runs before grpc-js starts the handler: grpc-js ignores data once the handler has sent a status.
  stream.prependOnceListener('end', () => {
    if (head.length < headBytes) return;
    const extraBytes = receivedBytes - headBytes - head.readUInt32BE(1);
    if (extraBytes === 0) stream.emit('data', nextMessageStart);
    if (extraBytes <= 0 || stream.destroyed) return;
    // The library keeps a truncated second message, which the extra byte could complete.
    const upload = { bytes: 0, giveUp };
    stream.once('close', () => quota.close(upload));
    quota.add(upload, extraBytes);
  });
}
