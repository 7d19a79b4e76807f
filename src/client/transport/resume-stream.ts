import { QuorateError } from '../../base/quorate-error.ts';

/**
 * Yields the responses of a scan, and reopens it after a retryable failure. A slow consumer can
 * outlast the call's deadline, or be cut off by a node that needs the memory. A stream that fails
 * before its first response is not reopened, so a failed node is still reported. The exception is one
 * refusal as OVERLOADED, upon which the node ends a stalled scan to make room.
 *
 * @param open opens a stream that starts after the last response yielded.
 * @param hasMore whether anything remains after that response.
 * @throws QuorateError
 */
export async function* resumeStream<Response>(
  open: () => AsyncIterable<Response>,
  hasMore: () => boolean = () => true,
): AsyncIterable<Response> {
  for (let wasRefused = false; ;) {
    let hasProgressed = false;
    try {
      for await (const response of open()) {
        hasProgressed = true;
        yield response;
      }
      return;
    } catch (thrown: unknown) {
      if (!mayReopen(QuorateError.from(thrown), hasProgressed, wasRefused)) throw thrown;
      if (hasProgressed && !hasMore()) return;
      wasRefused = !hasProgressed;
    }
  }
}

function mayReopen(error: QuorateError, hasProgressed: boolean, wasRefused: boolean): boolean {
  return hasProgressed ? error.retryable : error.code === 'OVERLOADED' && !wasRefused;
}
