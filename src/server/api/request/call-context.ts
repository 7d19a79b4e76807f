import { Metadata, type ServerUnaryCall } from '@grpc/grpc-js';
import type { Execution } from '../../../base/execution.ts';
import { timeoutMsDefault, timeoutMsMax, timerMsMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { CallContext, Caller } from '../../../model/request.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { errorToWire, statusDetailsKey } from '../../../wire/error-status.ts';
import type { ClientPacer } from './client-pacer.ts';
import type { ResponseQuota } from './response-quota.ts';

/** Converts gRPC calls to handler contexts, and handler errors to gRPC statuses. */

/**
 * A handler times out before the caller's deadline by this fraction of the remaining time, within
 * the bounds below. A later response would be lost, along with its information about the outcome.
 */
const marginFraction = 0.05;
const marginMsMin = 5;
const marginMsMax = 50;
const streamMarginMsMax = 100;

/** Dependencies shared by the gRPC handlers. */
export interface HandlerComponents {
  /** The clock of gRPC deadlines: the system clock, without any configured offset. */
  readonly transportClock: Clock;
  readonly logger: Logger;
  readonly responseQuota: ResponseQuota;
  readonly pacer: Pick<ClientPacer, 'admit'>;
}

/** A unary call from grpc-js, the fast path or a worker process. Its request is still encoded. */
export interface UnaryCall
  extends Pick<ServerUnaryCall<Buffer, Buffer>, 'request' | 'cancelled' | 'getDeadline'>,
    CallerSource {
  /** Despite its name, this event also fires after a response has been written to the socket. */
  on(event: 'cancelled', callback: () => void): unknown;
}

/** The part of a call that identifies its client. */
interface CallerSource {
  readonly metadata: { get(name: string): readonly (string | Buffer)[] };
  readonly connection: ClientConnection;
}

export function contextOf(
  call: UnaryCall,
  { transportClock }: Pick<HandlerComponents, 'transportClock'>,
  execution: Execution | undefined,
): CallContext {
  return {
    timeoutMs: timeoutOf(call.getDeadline(), transportClock.realtimeMs()),
    onCancel: (callback) => call.on('cancelled', callback),
    caller: callerOf(call),
    execution,
  };
}

/** Reads the caller's credentials lazily, since most nodes never need them. */
export function callerOf(call: CallerSource): () => Caller {
  return () => ({
    connection: call.connection,
    authorization: call.metadata.get('authorization')[0]?.toString(),
  });
}

function timeoutOf(deadline: number | { getTime(): number }, nowMs: number): number {
  const atMs = typeof deadline === 'number' ? deadline : deadline.getTime();
  return Number.isFinite(atMs) ? handlerTimeoutMs(atMs - nowMs) : timeoutMsDefault;
}

/** The handler timeout for a caller whose deadline is `leftMs` away. */
export function handlerTimeoutMs(leftMs: number): number {
  const marginMs = Math.min(marginMsMax, Math.max(marginMsMin, leftMs * marginFraction));
  return Math.min(timeoutMsMax, Math.max(0, leftMs - marginMs));
}

/**
 * When to cancel a stream whose deadline is `leftMs` away. A lock that is granted later could reach
 * its caller after the deadline, and would then be held by no process.
 */
export function streamTimeoutMs(leftMs: number): number {
  return Math.min(timerMsMax, Math.max(0, leftMs - Math.min(streamMarginMsMax, leftMs / 4)));
}

/**
 * Converts anything that was thrown during a call to a QuorateError, logging internal errors.
 *
 * @param execution the writes of the call; `undefined` if it can change nothing.
 */
export function toHandlerError(
  thrown: unknown,
  logger: Logger,
  execution: Execution | undefined,
): QuorateError {
  const error = execution?.errorFor(thrown) ?? QuorateError.from(thrown);
  if (error.code === 'INTERNAL') {
    const cause = error.cause instanceof Error ? error.cause.stack : undefined;
    logger.error('a handler failed', { reason: error.message, stack: cause });
  }
  return error;
}

/** Converts an error to a gRPC status with details. */
export function statusOf(error: QuorateError) {
  const { code, message, details } = errorToWire(error);
  const metadata = new Metadata();
  metadata.set(statusDetailsKey, details);
  return Object.assign(new Error(message), { code, details: message, metadata });
}
