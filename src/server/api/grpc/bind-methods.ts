import type {
  Server,
  ServerWritableStream,
  ServiceDefinition,
  sendUnaryData,
  UntypedHandleCall,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { QuorateError } from '../../../base/quorate-error.ts';
import { methods } from '../../../wire/methods.ts';
import {
  callerOf,
  contextOf,
  type HandlerComponents,
  statusOf,
  type UnaryCall,
} from '../request/call-context.ts';
import type { Handlers, StreamHandler, UnaryHandler } from '../request/engine.ts';
import { Delivery } from '../request/response-quota.ts';
import type { DirectMethod } from './direct-calls.ts';

/**
 * Binds the table of methods to handlers, and wraps each: what a handler throws becomes a status with
 * details, whatever it is, and the process lives.
 */

/**
 * Serves all methods of the table.
 *
 * @returns the unary ones by their paths, for {@link DirectCalls}.
 */
export function bindMethods(
  server: Server,
  components: HandlerComponents,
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
    const decode = tolerantly<unknown>(method.requestDeserialize);
    service[name] = {
      ...method,
      requestDeserialize: decode,
      // Handlers encode, for what waits to be sent is counted by its bytes.
      responseSerialize: (bytes: Buffer) => bytes,
    };
    const encode = method.responseSerialize as (response: unknown) => Buffer;
    if (method.responseStream) {
      const streamed = handler as StreamHandler<unknown, unknown>;
      implementation[name] = serverStream(components, streamed, encode);
      continue;
    }
    const handle = unary(components, handler as UnaryHandler<unknown, unknown>, encode);
    implementation[name] = handle;
    direct.set(method.path, { decode, handle });
  }
  server.addService(service, implementation);
  return direct;
}

/**
 * What comes in place of a request that is wrong. gRPC would answer with INTERNAL and no details; a
 * handler that gets this answers with the error.
 */
class WrongRequest {
  readonly error: QuorateError;

  constructor(error: QuorateError) {
    this.error = error;
  }
}

function tolerantly<Request>(decode: (bytes: Buffer) => Request) {
  return (bytes: Buffer): Request | WrongRequest => {
    try {
      return decode(bytes);
    } catch (error: unknown) {
      return new WrongRequest(QuorateError.from(error));
    }
  };
}

function wellFormed<Request>(request: Request | WrongRequest): Request {
  if (request instanceof WrongRequest) throw request.error;
  return request;
}

/** A gRPC handler of a unary call. */
export function unary<Request, Response>(
  components: HandlerComponents,
  handle: UnaryHandler<Request, Response>,
  encode: (response: Response) => Buffer,
): (call: UnaryCall<Request>, callback: sendUnaryData<Buffer>) => void {
  const { responseQuota } = components;
  return (call, callback) => {
    const fail = (thrown: unknown) => callback(statusOf(thrown, components.logger));
    const send = (response: Response) => {
      try {
        const bytes = encode(response);
        responseQuota.requireCapacityFor(bytes.length);
        // A client that is gone takes nothing, and the event for that has passed.
        if (call.cancelled) return;
        const delivery = new Delivery(call);
        responseQuota.add(delivery, bytes.length);
        call.on('cancelled', () => responseQuota.close(delivery));
        callback(null, bytes);
      } catch (thrown: unknown) {
        fail(thrown);
      }
    };
    try {
      responseQuota.requireCapacity();
      const response = handle(wellFormed(call.request), contextOf(call, components));
      Promise.resolve(response).then(send, fail);
    } catch (thrown: unknown) {
      fail(thrown);
    }
  };
}

/** A gRPC handler of a call that streams its answer; at most one message waits to be sent. */
function serverStream<Request, Response>(
  components: HandlerComponents,
  handle: StreamHandler<Request, Response>,
  encode: (response: Response) => Buffer,
): (call: ServerWritableStream<Request, Buffer>) => void {
  const { responseQuota } = components;
  return (call) => {
    const delivery = new Delivery(call);
    const run = async () => {
      let goOn: () => void = () => undefined;
      for (const event of ['cancelled', 'close']) {
        call.once(event, () => {
          responseQuota.close(delivery);
          goOn();
        });
      }
      responseQuota.requireCapacity();
      let isFirst = true;
      const context = {
        onCancel: (callback: () => void) => call.once('cancelled', callback),
        caller: callerOf(call),
      };
      for await (const response of handle(wellFormed(call.request), context)) {
        if (call.cancelled || call.destroyed) return;
        const bytes = encode(response);
        // Later messages take the room of the one before.
        if (isFirst) responseQuota.requireCapacityFor(bytes.length);
        isFirst = false;
        responseQuota.add(delivery, bytes.length);
        await new Promise<void>((resolve) => {
          goOn = resolve;
          call.write(bytes, () => resolve());
        });
        responseQuota.taken(delivery, bytes.length);
      }
      call.end();
    };
    run().catch((thrown: unknown) => call.emit('error', statusOf(thrown, components.logger)));
  };
}
