/**
 * Adapts the API handlers to grpc-js. The pacer spreads bursts of requests over event loop
 * iterations. The response quota limits the memory of responses that clients have not yet read.
 *
 * Despite its name, a call's `cancelled` event fires whenever its HTTP/2 stream closes, including
 * after normal completion. The adapters rely on that to release the call's share of the quota.
 */

import type {
  handleUnaryCall,
  Server,
  ServerWritableStream,
  ServiceDefinition,
  UntypedHandleCall,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { Execution } from '../../../base/execution.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { methods } from '../../../wire/schema/methods.ts';
import {
  callerOf,
  contextOf,
  type HandlerComponents,
  statusOf,
  streamTimeoutMs,
  toHandlerError,
} from '../request/call-context.ts';
import type { Handlers, StreamContext, StreamHandler, UnaryHandler } from '../request/engine.ts';
import { Delivery } from '../request/response-quota.ts';
import { decodeStreamRequest } from '../request/stream-request.ts';
import type { CallStreams } from './call-streams.ts';
import type { DirectMethod } from './direct-calls.ts';

interface StreamComponents extends HandlerComponents {
  readonly callStreams: CallStreams;
}

/**
 * Registers a handler for every public method. Anything that a handler throws becomes a gRPC status
 * with error details.
 *
 * @returns the unary methods by path, for {@link DirectCalls}.
 */
export function bindMethods(
  server: Server,
  components: StreamComponents,
  handlers: Handlers,
  pipeline: UntypedHandleCall,
): ReadonlyMap<string, DirectMethod> {
  const direct = new Map<string, DirectMethod>();
  const service: Record<string, ServiceDefinition[string]> = {};
  const implementation: UntypedServiceImplementation = {};
  for (const [name, method] of Object.entries(methods)) {
    if (method.requestStream) {
      service[name] = method;
      implementation[name] = pipeline;
      continue;
    }
    const handler = handlers[name as keyof Handlers];
    // The adapters below run the codecs instead of grpc-js. A unary request is decoded only once
    // the pacer admits it, codec errors become statuses, and the quotas see the encoded sizes.
    const asIs = (bytes: Buffer) => bytes;
    service[name] = { ...method, requestDeserialize: asIs, responseSerialize: asIs };
    const codec = { decode: method.requestDeserialize, encode: method.responseSerialize } as Codec;
    if (method.responseStream) {
      const requestDeserialize = (bytes: Buffer) => decodeOnArrival(name as keyof Handlers, bytes);
      service[name] = { ...method, requestDeserialize, responseSerialize: asIs };
      const streamed = handler as StreamHandler<unknown, unknown>;
      implementation[name] = serverStream(components, streamed, codec.encode, method.isWrite);
      continue;
    }
    const handle = unary(
      components,
      handler as UnaryHandler<unknown, unknown>,
      codec,
      method.isWrite,
    );
    implementation[name] = withConnection(components.callStreams, handle);
    direct.set(method.path, handle);
  }
  server.addService(service, implementation);
  return direct;
}

/** Adds the connection to the calls that grpc-js passes to a unary method. */
function withConnection(
  callStreams: CallStreams,
  handle: DirectMethod,
): handleUnaryCall<Buffer, Buffer> {
  return (call, callback) =>
    handle(Object.assign(call, { connection: callStreams.clientOf(call).connection }), callback);
}

interface Codec<Request = unknown, Response = unknown> {
  readonly decode: (bytes: Buffer) => Request;
  readonly encode: (response: Response) => Buffer;
}

/** Adapts a unary handler to grpc-js and charges its response to the quota. */
export function unary<Request, Response>(
  components: HandlerComponents,
  handle: UnaryHandler<Request, Response>,
  { decode, encode }: Codec<Request, Response>,
  isWrite = false,
): DirectMethod {
  const { logger, pacer, responseQuota } = components;
  return (call, callback) => {
    const execution = isWrite ? new Execution() : undefined;
    const fail = (thrown: unknown) => callback(statusOf(toHandlerError(thrown, logger, execution)));
    const send = (response: Response) => {
      try {
        const bytes = encode(response);
        responseQuota.requireCapacityFor(bytes.length, execution);
        // The `cancelled` event has already fired, so nothing would release the quota.
        if (call.cancelled) return;
        const delivery = new Delivery(call);
        responseQuota.add(delivery, bytes.length);
        call.on('cancelled', () => responseQuota.close(delivery));
        callback(null, bytes);
      } catch (thrown: unknown) {
        fail(thrown);
      }
    };
    const start = () => {
      if (call.cancelled) return;
      try {
        responseQuota.requireCapacity();
        const context = contextOf(call, components, execution);
        Promise.resolve(handle(decode(call.request), context)).then(send, fail);
      } catch (thrown: unknown) {
        fail(thrown);
      }
    };
    try {
      pacer.admit(call.request.length, start);
    } catch (thrown: unknown) {
      fail(thrown);
    }
  };
}

/** Holds a decoded request, or the QuorateError of an invalid one. */
type StreamCall = ServerWritableStream<unknown, Buffer>;

/** grpc-js retains the result until the call ends, and would report a thrown error as INTERNAL. */
function decodeOnArrival(name: keyof Handlers, message: Buffer): unknown {
  try {
    return decodeStreamRequest(name, message);
  } catch (thrown: unknown) {
    return QuorateError.from(thrown);
  }
}

function requestOf({ request }: StreamCall): unknown {
  if (request instanceof QuorateError) throw request;
  return request;
}

/** Adapts a server-streaming handler to grpc-js, buffering at most one message. */
function serverStream<Response>(
  components: StreamComponents,
  handle: StreamHandler<unknown, Response>,
  encode: (response: Response) => Buffer,
  isWrite: boolean,
): (call: StreamCall) => void {
  const { callStreams, logger, responseQuota } = components;
  return (call) => {
    const client = callStreams.clientOf(call);
    const delivery = new Delivery(client);
    const execution = isWrite ? new Execution() : undefined;
    let timeout: QuorateError | undefined;
    const run = async () => {
      let resume: () => void = () => undefined;
      for (const event of ['cancelled', 'close']) {
        call.once(event, () => {
          responseQuota.close(delivery);
          resume();
        });
      }
      responseQuota.requireCapacity();
      let isFirst = true;
      const context: StreamContext = {
        onCancel: (callback: () => void) => {
          call.once('cancelled', callback);
          if (!isWrite) return;
          beforeDeadline(components.transportClock, call, () => {
            timeout = new QuorateError('WRITE_TIMEOUT', {}, 'the deadline passed while waiting');
            callback();
          });
        },
        caller: callerOf({ metadata: call.metadata, connection: client.connection }),
        execution,
        retain: (page) => responseQuota.retain(delivery, page),
      };
      for await (const response of handle(requestOf(call), context)) {
        if (call.cancelled || call.destroyed) return;
        const bytes = encode(response);
        // Later messages reuse the capacity released by the previous one.
        if (isFirst) responseQuota.requireCapacityFor(bytes.length, execution);
        isFirst = false;
        responseQuota.add(delivery, bytes.length);
        await new Promise<void>((resolve) => {
          resume = resolve;
          call.write(bytes, () => resolve());
        });
        responseQuota.taken(delivery, bytes.length);
      }
      call.end();
    };
    run()
      .catch((thrown: unknown) =>
        call.emit('error', statusOf(toHandlerError(timeout ?? thrown, logger, execution))),
      )
      // The status may wait indefinitely for a stalled socket, but the last page is no longer retained.
      .finally(() => responseQuota.close(delivery));
  };
}

/** Calls back shortly before the caller's deadline, unless the call has ended. */
function beforeDeadline(clock: Clock, call: StreamCall, callback: () => void): void {
  const leftMs = Number(call.getDeadline()) - clock.realtimeMs();
  if (!Number.isFinite(leftMs)) return;
  const timer = clock.schedule(streamTimeoutMs(leftMs), callback);
  for (const event of ['cancelled', 'close']) call.once(event, () => timer.cancel());
}
