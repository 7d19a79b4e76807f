import { requestBytesMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Logger } from '../../../../runtime/logger.ts';
import { narrowed } from '../../request/call-context.ts';
import type { Handlers } from '../../request/engine.ts';
import { endOfStream, envelope, messageIn } from '../../request/envelopes.ts';
import { errorToConnect } from '../core/connect-error.ts';
import { connectErrorResponse, refusal } from '../core/errors.ts';
import type { HttpRequest, HttpResponse, PostType, Route } from '../core/route.ts';
import { type ContractMethod, contractMethods } from './contract-method.ts';

interface ContractComponents {
  readonly handlers: Handlers;
  readonly logger: Logger;
}

const plainTypes: readonly PostType[] = ['application/json', 'application/proto'];
const streamTypes: readonly PostType[] = ['application/connect+json', 'application/connect+proto'];

/**
 * The contract over plain HTTP, as the Connect protocol has it: each method is a path. One answer comes
 * as it is; a stream of them comes in envelopes, the last of which says how it ended.
 */
export function contractRoutes(components: ContractComponents): readonly Route[] {
  let methods: ReadonlyMap<string, ContractMethod> | undefined;
  return ['KeyValueService', 'ClusterService'].map((service) => ({
    method: 'POST',
    path: `/quorate.v1.${service}/{method}`,
    summary: 'the methods of the contract, in JSON or protobuf; see /openapi.json',
    bodyBytesMax: requestBytesMax,
    accepts: [...plainTypes, ...streamTypes],
    answers: {},
    handle: (request) => {
      // The descriptors take a while to load, and many nodes never need them.
      methods ??= contractMethods(components.handlers);
      const path = `/quorate.v1.${service}/${request.rest}`;
      const method = methods.get(path);
      if (method === undefined) return noMethod(path, methods);
      return answerMethod(path, method, request, components.logger);
    },
  }));
}

function noMethod(path: string, methods: ReadonlyMap<string, ContractMethod>): HttpResponse {
  const message = `there is no method ${path} that takes one request; see paths for what there is`;
  const more = { code: 'unimplemented', paths: [...methods.keys()] };
  return refusal(404, 'UNIMPLEMENTED', message, more);
}

async function answerMethod(
  path: string,
  method: ContractMethod,
  request: HttpRequest,
  logger: Logger,
): Promise<HttpResponse> {
  const { mediaType, headers, body, context } = request;
  const types = method.isStream ? streamTypes : plainTypes;
  if (!types.includes(mediaType as PostType)) {
    const answers = method.isStream ? 'a stream of answers' : 'one answer';
    const message = `${path} has ${answers}: the Content-Type must be ${types.join(' or ')}`;
    return refusal(415, 'INVALID_ARGUMENT', message, {
      headers: { 'accept-post': types.join(', ') },
    });
  }
  const isJson = mediaType.endsWith('json');
  const contentType = { 'content-type': mediaType };
  if (method.isStream) {
    return { status: 200, headers: contentType, body: envelopes(method, request, isJson, logger) };
  }
  try {
    checkVersion(headers['connect-protocol-version']);
    const answer = await method.handle(method.decode(body, isJson), context);
    return { status: 200, headers: contentType, body: method.encode(answer, isJson) };
  } catch (thrown: unknown) {
    return connectErrorResponse(narrowed(thrown, logger));
  }
}

function checkVersion(version: string | string[] | undefined): void {
  if (version === undefined || version === '1') return;
  const message = `connect-protocol-version is ${version}: this node speaks 1`;
  throw new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}

/** The answers of a stream, each in an envelope, and how it ended. */
async function* envelopes(
  method: Extract<ContractMethod, { isStream: true }>,
  { body, context, onDeadline }: HttpRequest,
  isJson: boolean,
  logger: Logger,
): AsyncIterable<Uint8Array> {
  const deadline = new AbortController();
  const { signal } = deadline;
  onDeadline(() =>
    deadline.abort(new QuorateError('READ_TIMEOUT', {}, 'connect-timeout-ms has passed')),
  );
  const onCancel = (cancel: () => void): void => {
    context.onCancel?.(cancel);
    signal.addEventListener('abort', cancel);
  };
  try {
    const request = method.decode(await messageIn(body), isJson);
    signal.throwIfAborted();
    for await (const response of method.handle(request, { ...context, onCancel })) {
      signal.throwIfAborted();
      yield envelope(method.encode(response, isJson));
    }
    signal.throwIfAborted();
    yield endOfStream();
  } catch (thrown: unknown) {
    yield endOfStream(errorToConnect(narrowed(signal.reason ?? thrown, logger)).body);
  }
}
