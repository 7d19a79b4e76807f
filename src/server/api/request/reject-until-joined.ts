import type { QuorateError } from '../../../base/quorate-error.ts';
import type { Handlers, StreamHandler, UnaryHandler } from './engine.ts';

/** Returns why the node cannot join its cluster yet; `undefined` if nothing prevents it. */
export type JoinError = () => QuorateError | undefined;

/**
 * Makes the key-value handlers fail with the reason why the node has not joined its cluster. The engine
 * would reject the same requests, but its coordinator does not know the cause.
 */
export function rejectUntilJoined(handlers: Handlers, joinError: JoinError): Handlers {
  const unary =
    <Request, Response>(handle: UnaryHandler<Request, Response>): UnaryHandler<Request, Response> =>
    (request, context) => {
      const error = joinError();
      return error === undefined ? handle(request, context) : Promise.reject(error);
    };
  const streaming =
    <Request, Response>(
      handle: StreamHandler<Request, Response>,
    ): StreamHandler<Request, Response> =>
    (request, context) => {
      const error = joinError();
      if (error === undefined) return handle(request, context);
      // Fail within the stream: after an HTTP error status, a browser would not retry a watch.
      return { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }) };
    };
  return {
    ...handlers,
    get: unary(handlers.get),
    put: unary(handlers.put),
    delete: unary(handlers.delete),
    increment: unary(handlers.increment),
    expire: unary(handlers.expire),
    list: streaming(handlers.list),
    watch: streaming(handlers.watch),
    acquire: streaming(handlers.acquire),
    renew: unary(handlers.renew),
    release: unary(handlers.release),
  };
}
