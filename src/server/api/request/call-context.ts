import { Metadata, type ServerUnaryCall } from '@grpc/grpc-js';
import { timeoutMsDefault, timeoutMsMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { CallContext, Caller } from '../../../model/request.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { errorToWire, statusDetailsKey } from '../../../wire/error-status.ts';
import type { ResponseQuota } from './response-quota.ts';

/** What gRPC and the handlers tell each other: how much time there is, and what went wrong. */

/**
 * A node answers a little before the caller's deadline: this share of the time that is left, within
 * limits. An answer after the deadline would be lost, and with it what is known of the outcome.
 */
const answerEarlyPart = 0.05;
const answerEarlyMsMin = 5;
const answerEarlyMsMax = 50;

/** What every handler needs. */
export interface HandlerComponents {
  /** The clock that gRPC's deadlines are in: the machine's, without any offset. */
  readonly transportClock: Clock;
  readonly logger: Logger;
  readonly responseQuota: ResponseQuota;
}

/** As much of a unary call as the door needs, whoever has read it. */
export interface UnaryCall<Request>
  extends Pick<ServerUnaryCall<Request, Buffer>, 'request' | 'cancelled' | 'getDeadline'>,
    CallerSource {
  /** Despite its name, the event comes after every call: once the socket has taken the answer. */
  on(event: 'cancelled', callback: () => void): unknown;
}

interface CallerSource {
  readonly metadata: { get(name: string): readonly (string | Buffer)[] };
  getPeer(): string;
}

/** What a handler learns of its call. */
export function contextOf(
  call: UnaryCall<unknown>,
  { transportClock }: Pick<HandlerComponents, 'transportClock'>,
): CallContext {
  return {
    timeoutMs: timeoutOf(call.getDeadline(), transportClock.realtimeMs()),
    onCancel: (callback) => call.on('cancelled', callback),
    caller: callerOf(call),
  };
}

/** Tells what a call of gRPC shows of its caller. Most nodes never ask. */
export function callerOf(call: CallerSource): () => Caller {
  return () => ({
    peer: call.getPeer(),
    authorization: call.metadata.get('authorization')[0]?.toString(),
  });
}

function timeoutOf(deadline: number | { getTime(): number }, nowMs: number): number {
  const atMs = typeof deadline === 'number' ? deadline : deadline.getTime();
  return Number.isFinite(atMs) ? answerWithinMs(atMs - nowMs) : timeoutMsDefault;
}

/** How long a node may take for an answer if its caller waits this long. */
export function answerWithinMs(leftMs: number): number {
  const early = Math.min(answerEarlyMsMax, Math.max(answerEarlyMsMin, leftMs * answerEarlyPart));
  return Math.min(timeoutMsMax, Math.max(0, leftMs - early));
}

/** The error that a handler threw. One that callers can do nothing about is logged. */
export function narrowed(thrown: unknown, logger: Logger): QuorateError {
  const error = QuorateError.from(thrown);
  if (error.code === 'INTERNAL') {
    const cause = error.cause instanceof Error ? error.cause.stack : undefined;
    logger.error('a handler failed', { reason: error.message, stack: cause });
  }
  return error;
}

/** The status of what a handler threw. */
export function statusOf(thrown: unknown, logger: Logger) {
  const error = narrowed(thrown, logger);
  const { code, message, details } = errorToWire(error);
  const metadata = new Metadata();
  metadata.set(statusDetailsKey, details);
  return Object.assign(new Error(message), { code, details: message, metadata });
}
