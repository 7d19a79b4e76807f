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
 * Registers a handler for every public method. Anything that a handler throws becomes a gRPC status
 * with error details.
 *
 * @returns the unary methods by path, for {@link DirectCalls}.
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
    const decode = deferErrors<unknown>(method.requestDeserialize);
    service[name] = {
      ...method,
      requestDeserialize: decode,
      // Handlers encode responses themselves, because the response quota needs their size.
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
 * Carries a decoding error to the handler. If the decoder threw, grpc-js would respond with
 * INTERNAL and no details.
 */
class InvalidRequest {
  readonly error: QuorateError;

  constructor(error: QuorateError) {
    this.error = error;
  }
}

function deferErrors<Request>(decode: (bytes: Buffer) => Request) {
  return (bytes: Buffer): Request | InvalidRequest => {
    try {
      return decode(bytes);
    } catch (error: unknown) {
      return new InvalidRequest(QuorateError.from(error));
    }
  };
}

function requireValid<Request>(request: Request | InvalidRequest): Request {
  if (request instanceof InvalidRequest) throw request.error;
  return request;
}

/** Adapts a unary handler to grpc-js and charges its response to the quota. */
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
    try {
      responseQuota.requireCapacity();
      const response = handle(requireValid(call.request), contextOf(call, components));
      Promise.resolve(response).then(send, fail);
    } catch (thrown: unknown) {
      fail(thrown);
    }
  };
}

/** Adapts a server-streaming handler to grpc-js, buffering at most one message. */
function serverStream<Request, Response>(
  components: HandlerComponents,
  handle: StreamHandler<Request, Response>,
  encode: (response: Response) => Buffer,
): (call: ServerWritableStream<Request, Buffer>) => void {
  const { responseQuota } = components;
  return (call) => {
    const delivery = new Delivery(call);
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
      const context = {
        onCancel: (callback: () => void) => call.once('cancelled', callback),
        caller: callerOf(call),
      };
      for await (const response of handle(requireValid(call.request), context)) {
        if (call.cancelled || call.destroyed) return;
        const bytes = encode(response);
        // Later messages reuse the capacity released by the previous one.
        if (isFirst) responseQuota.requireCapacityFor(bytes.length);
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
    run().catch((thrown: unknown) => call.emit('error', statusOf(thrown, components.logger)));
  };
}
