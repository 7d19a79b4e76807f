import type { QuorateError } from '../../../base/quorate-error.ts';
import { type Handlers, wrapHandlers } from './engine.ts';

/** Returns why the node cannot join its cluster yet; `undefined` if nothing prevents it. */
export type JoinError = () => QuorateError | undefined;

/**
 * Makes the methods that need a cluster fail with the reason why the node has not joined it. The
 * engine would reject the same requests, but its coordinator does not know the cause.
 */
export function rejectUntilJoined(handlers: Handlers, joinError: JoinError): Handlers {
  return wrapHandlers(handlers, {
    unary: (handle, { needsCluster }) => {
      if (!needsCluster) return handle;
      return (request, context) => {
        const error = joinError();
        return error === undefined ? handle(request, context) : Promise.reject(error);
      };
    },
    stream: (handle, { needsCluster }) => {
      if (!needsCluster) return handle;
      return (request, context) => {
        const error = joinError();
        if (error === undefined) return handle(request, context);
        // Fail within the stream: after an HTTP error status, a browser would not retry a watch.
        return { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }) };
      };
    },
  });
}
