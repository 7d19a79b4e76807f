import { QuorateError } from '../../../base/quorate-error.ts';
import { type Handlers, wrapHandlers } from '../../api/request/engine.ts';
import type { HealthMonitor } from './health-monitor.ts';

/** A timeout under a shorter deadline says more about the caller than about the node. */
const fairTimeoutMsMin = 500;

/** Wraps the handlers so that the health monitor sees the errors that clients see. */
export function reportingFailures(
  monitor: Pick<HealthMonitor, 'noteFailure'>,
  handlers: Handlers,
): Handlers {
  return wrapHandlers(handlers, {
    unary: (handle, { health }) => {
      if (health === 'none') return handle;
      return (request, context) => {
        const response = handle(request, context);
        Promise.resolve(response).catch((error: unknown) => {
          const { code } = QuorateError.from(error);
          if (code.endsWith('_TIMEOUT') && context.timeoutMs < fairTimeoutMsMin) return;
          monitor.noteFailure('change' in request && health !== 'increment' ? 'cas' : health, code);
        });
        return response;
      };
    },
    stream: (handle, { health }) => {
      if (health === 'none') return handle;
      const fail = (error: unknown): never => {
        monitor.noteFailure(health, QuorateError.from(error).code);
        throw error;
      };
      return (request, context) => {
        try {
          return catching(handle(request, context), fail);
        } catch (error: unknown) {
          return fail(error);
        }
      };
    },
  });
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
