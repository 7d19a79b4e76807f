import { QuorateError, type QuorateErrorCode } from '../../base/quorate-error.ts';
import type { Handlers, HandlersWith } from '../api/request/engine.ts';

/**
 * Makes LockService report the faults of this node as NODE_NOT_READY, with the original code in
 * `cause`. Its callers use generated stubs, which retry by status, and only UNAVAILABLE tells them
 * to try another node. Every call of the service is safe to retry.
 */
export function retryElsewhere(handlers: Handlers): Handlers {
  const failingOver: HandlersWith<{ retry: 'failover' }> = {
    async *acquire(query, context) {
      try {
        yield* handlers.acquire(query, context);
      } catch (thrown: unknown) {
        // These timeouts are the node's own. DEADLINE_EXCEEDED would pass for the caller's deadline.
        throw asNotReady(thrown, ['CLOCK_SKEW', 'READ_TIMEOUT', 'WRITE_TIMEOUT']);
      }
    },
    renew: (lease, context) => Promise.resolve(handlers.renew(lease, context)).catch(failUnary),
    release: (lease, context) => Promise.resolve(handlers.release(lease, context)).catch(failUnary),
  };
  return { ...handlers, ...failingOver };
}

function failUnary(thrown: unknown): never {
  throw asNotReady(thrown, ['CLOCK_SKEW']);
}

function asNotReady(thrown: unknown, codes: readonly QuorateErrorCode[]): unknown {
  const { code, details, message } = QuorateError.from(thrown);
  if (!codes.includes(code)) return thrown;
  return new QuorateError('NODE_NOT_READY', { ...details, cause: code }, message);
}
