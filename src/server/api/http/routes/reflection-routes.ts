import { EventEmitter } from 'node:events';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Logger } from '../../../../runtime/logger.ts';
import { reflectionMethods } from '../../grpc/reflection.ts';
import { toHandlerError } from '../../request/call-context.ts';
import { endOfStream, envelope, messagesIn } from '../../request/envelopes.ts';
import { errorToConnect } from '../core/connect-error.ts';
import type { HttpRequest, Route } from '../core/route.ts';

/** A request contains only a file or symbol name. */
const requestBytesMax = 64 * 1024;

/**
 * Reflection over the Connect protocol, which `buf curl` needs because it uses one protocol for
 * both reflection and calls. The stream is bidirectional and therefore requires HTTP/2.
 */
export function reflectionRoutes(logger: Logger): readonly Route[] {
  return reflectionMethods().map(({ definition, handle }) => ({
    method: 'POST',
    path: definition.path,
    summary: 'gRPC server reflection',
    isPublic: true,
    accepts: ['application/connect+proto'],
    responses: {},
    handle: (request) => ({
      status: 200,
      headers: { 'content-type': 'application/connect+proto' },
      body: serveStream(definition, handle as Handler, request, logger),
    }),
  }));
}

/** Responds to each `data` event synchronously by calling `write`. */
type Handler = (stream: EventEmitter & { write: (response: unknown) => void }) => void;

async function* serveStream(
  method: ServiceDefinition[string],
  handle: Handler,
  { incoming, headers }: HttpRequest,
  logger: Logger,
): AsyncIterable<Uint8Array> {
  const responses: unknown[] = [];
  const stream = new EventEmitter();
  handle(Object.assign(stream, { write: (response: unknown) => responses.push(response) }));
  try {
    for await (const request of messagesIn(incoming, headers, requestBytesMax)) {
      stream.emit('data', decodeRequest(method, request));
      for (const response of responses.splice(0))
        yield envelope(method.responseSerialize(response));
    }
    yield endOfStream();
  } catch (thrown: unknown) {
    yield endOfStream(errorToConnect(toHandlerError(thrown, logger, undefined)).body);
  }
}

function decodeRequest(method: ServiceDefinition[string], bytes: Buffer): unknown {
  try {
    return method.requestDeserialize(bytes);
  } catch {
    throw QuorateError.invalid('message', 'the request is not a valid protobuf message');
  }
}
