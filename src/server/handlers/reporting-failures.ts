import { QuorateError } from '../../base/quorate-error.ts';
import type { RequestKind } from '../../model/node-health.ts';
import type { KeyRequest } from '../../model/request.ts';
import type { Handlers, StreamHandler, UnaryHandler } from '../api/request/engine.ts';
import type { HealthMonitor } from './health-monitor.ts';

/** A timeout under a shorter deadline says more about the caller than about the node. */
const fairTimeoutMsMin = 500;

/** Wraps the key-value and lock handlers so that the health monitor sees the errors that clients see. */
export function reportingFailures(
  monitor: Pick<HealthMonitor, 'noteFailure'>,
  handlers: Handlers,
): Handlers {
  const unary =
    <Request, Response>(
      kindOf: (request: Request) => RequestKind,
      handler: UnaryHandler<Request, Response>,
    ): UnaryHandler<Request, Response> =>
    (request, context) => {
      const response = handler(request, context);
      Promise.resolve(response).catch((error: unknown) => {
        const { code } = QuorateError.from(error);
        if (code.endsWith('_TIMEOUT') && context.timeoutMs < fairTimeoutMsMin) return;
        monitor.noteFailure(kindOf(request), code);
      });
      return response;
    };
  const streaming =
    <Request, Response>(
      kind: RequestKind,
      handler: StreamHandler<Request, Response>,
    ): StreamHandler<Request, Response> =>
    (request, context) => {
      const fail = (error: unknown): never => {
        monitor.noteFailure(kind, QuorateError.from(error).code);
        throw error;
      };
      try {
        return catching(handler(request, context), fail);
      } catch (error: unknown) {
        return fail(error);
      }
    };
  return {
    ...handlers,
    get: unary(kindOfKeyRequest, handlers.get),
    put: unary(kindOfKeyRequest, handlers.put),
    delete: unary(kindOfKeyRequest, handlers.delete),
    increment: unary(kindOfKeyRequest, handlers.increment),
    expire: unary(kindOfKeyRequest, handlers.expire),
    list: streaming('list', handlers.list),
    watch: streaming('watch', handlers.watch),
    acquire: streaming('cas', handlers.acquire),
    renew: unary(() => 'cas', handlers.renew),
    release: unary(() => 'cas', handlers.release),
  };
}

function kindOfKeyRequest(request: KeyRequest): RequestKind {
  if (request.kind === 'expire') return 'cas';
  return 'change' in request && request.kind !== 'increment' ? 'cas' : request.kind;
}

async function* catching<Response>(
  responses: Iterable<Response> | AsyncIterable<Response>,
  fail: (error: unknown) => never,
): AsyncIterable<Response> {
  try {
    yield* responses;
  } catch (error: unknown) {
    fail(error);
  }
}
