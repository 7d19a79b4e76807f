import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { timeoutMsDefault, timerMsMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { CallContext } from '../../../../model/request.ts';
import type { Clock } from '../../../../runtime/clock.ts';
import type { Logger } from '../../../../runtime/logger.ts';
import type { Authorizer } from '../../auth/authorizer.ts';
import { answerWithinMs, narrowed } from '../../request/call-context.ts';
import { peerOf } from '../../request/peer-of.ts';
import type { RequestQuota } from '../../request/request-quota.ts';
import type { ResponseQuota } from '../../request/response-quota.ts';
import { Bodies } from './bodies.ts';
import { Deliveries } from './deliveries.ts';
import { errorResponse, refusal } from './errors.ts';
import type { KnownHosts } from './known-hosts.ts';
import { parseQuery } from './query.ts';
import { RequestLine } from './request-line.ts';
import type { HttpResponse, PostType, Route } from './route.ts';
import { RouteTable } from './route-table.ts';
import { sendResponse } from './send-response.ts';

/**
 * Answers plain HTTP, whatever version it came in: finds the route, keeps foreign web pages out, reads
 * the body, and turns whatever goes wrong into an answer. The process outlives every request.
 *
 * Two rules keep foreign pages out. Browsers send some requests to any address without asking first,
 * among them every GET, and every POST of a form or of plain text: none of these changes anything here,
 * and a browser that asks by OPTIONS gets no permission. And the name that the page was loaded under
 * has to be one of ours, as {@link KnownHosts} explains.
 */
export interface HttpComponents {
  /** The machine's clock. */
  readonly transportClock: Clock;
  readonly logger: Logger;
  readonly hosts: KnownHosts;
  readonly guard: Pick<Authorizer, 'requireUser'>;
  readonly routes: readonly Route[];
  readonly requestQuota: RequestQuota;
  readonly responseQuota: ResponseQuota;
}

/** The front calls it with each request that is not gRPC, and with those that expect `100-continue`. */
export type HttpHandler = (request: IncomingMessage, response: ServerResponse) => void;

export function httpHandler(components: HttpComponents): HttpHandler {
  const { logger, hosts, guard, responseQuota, transportClock: clock } = components;
  const bodies = new Bodies(components.transportClock, components.requestQuota);
  const deliveries = new Deliveries(responseQuota);
  const table = new RouteTable(components.routes);
  const lines = new WeakMap<Socket, RequestLine>();
  return (request, response) => {
    // A client that goes away is no error. Without these listeners it would end the process.
    for (const stream of [request, response]) stream.on('error', () => undefined);
    const delivery = deliveries.open(request, response);
    const { socket } = request;
    const line = lines.get(socket) ?? new RequestLine(socket);
    lines.set(socket, line);
    line
      .enter(response)
      .then(() => answer({ clock, hosts, guard, bodies, table, responseQuota }, request, response))
      .catch((thrown: unknown) => errorResponse(narrowed(thrown, logger)))
      .then((ready) => ready && sendResponse(request, response, ready, responseQuota, delivery))
      .catch((thrown: unknown) => {
        narrowed(thrown, logger);
        response.destroy();
      });
  };
}

interface Parts {
  readonly clock: Clock;
  readonly hosts: KnownHosts;
  readonly guard: HttpComponents['guard'];
  readonly bodies: Bodies;
  readonly table: RouteTable;
  readonly responseQuota: ResponseQuota;
}

/** @returns the answer; `undefined` if nobody waits for one. */
async function answer(
  { clock, hosts, guard, bodies, table, responseQuota }: Parts,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<HttpResponse | undefined> {
  const { method = '', headers } = request;
  const { host, path, search } = targetOf(request);
  const routes = table.find(path);
  const route = routes.find((each) => each.method === (method === 'HEAD' ? 'GET' : method));
  if (route?.isForAnyHost !== true && !hosts.includes(host)) return foreignHost(host);
  if (route === undefined) return noRoute(table, path, method, routes);
  const { socket } = request;
  const caller = () => ({
    peer: peerOf(socket),
    authorization: headers.authorization,
  });
  // Before its body, so that strangers send none.
  const user = route.isPublic
    ? undefined
    : guard.requireUser(`${method} ${route.path}`, { caller })?.name;
  const mediaType = mediaTypeOf(headers['content-type']);
  const wrongBody = checkBody(route, mediaType, headers['content-encoding']);
  if (wrongBody !== undefined) return wrongBody;
  const query = parseQuery(search, route.parameters);
  const timeoutMs = timeoutIn(headers['connect-timeout-ms']);
  let body: Buffer | HttpResponse | undefined = Buffer.alloc(0);
  if (route.bodyBytesMax !== undefined) {
    const goOn = () => {
      if (headers.expect !== undefined) response.writeContinue();
    };
    body = await bodies.read(request, route.bodyBytesMax, goOn);
  }
  if (!Buffer.isBuffer(body)) return body;
  const context: CallContext = {
    timeoutMs: timeoutMs === undefined ? timeoutMsDefault : answerWithinMs(timeoutMs),
    onCancel: (cancel) => response.on('close', () => response.writableEnded || cancel()),
    caller,
  };
  const rest = path.slice(route.path.indexOf('{') >>> 0);
  // Whoever asks whether the node is alive must not take a crowd for its death.
  if (route.isForAnyHost !== true) responseQuota.requireCapacity();
  const onDeadline = (callback: () => void): void => {
    if (timeoutMs === undefined) return;
    const timer = clock.schedule(Math.min(timeoutMs, timerMsMax), callback);
    response.on('close', () => timer.cancel());
  };
  const asked = {
    rest,
    query,
    headers,
    mediaType,
    body,
    incoming: request,
    context,
    user,
    onDeadline,
  };
  const ready = await route.handle(asked);
  if (ready.body instanceof Uint8Array) responseQuota.requireCapacityFor(ready.body.length);
  return ready;
}

interface RequestTarget {
  readonly host: string | undefined;
  readonly path: string;
  readonly search: string;
}

/** A target in absolute form overrides the `Host` header (RFC 9112, section 3.2.2). */
function targetOf({ url = '', headers }: IncomingMessage): RequestTarget {
  const [, authority, path, search = ''] =
    /^(?:https?:\/\/([^/?]*))?([^?]*)\??(.*)$/is.exec(url) ?? [];
  const host = authority ?? headers.host ?? (headers[':authority'] as string | undefined);
  return { host, path: path || '/', search };
}

function mediaTypeOf(contentType: string | undefined): string {
  return (contentType ?? '').replace(/;.*/s, '').trim().toLowerCase();
}

/** How long the caller waits. @throws QuorateError INVALID_ARGUMENT */
function timeoutIn(header: string | string[] | undefined): number | undefined {
  if (header === undefined) return undefined;
  const text = String(header);
  if (/^\d{1,10}$/.test(text)) return Number(text);
  const message = `connect-timeout-ms is "${text}": give whole milliseconds, of 10 digits at most`;
  throw QuorateError.invalid('connect-timeout-ms', message);
}

const json: readonly PostType[] = ['application/json'];

/** Why a request cannot have such a body, if that is so. */
function checkBody(
  { method, accepts = json }: Route,
  mediaType: string,
  encoding = 'identity',
): HttpResponse | undefined {
  if (!/^(identity)?$/i.test(encoding)) {
    const message = `the body is compressed (${encoding}): send it as it is`;
    const headers = { 'accept-encoding': 'identity' };
    return refusal(415, 'UNIMPLEMENTED', message, { code: 'unimplemented', headers });
  }
  if (method !== 'POST' || accepts.includes(mediaType as PostType)) return undefined;
  const has = mediaType === '' ? 'no Content-Type' : `the Content-Type ${mediaType}`;
  const message = `this POST has ${has}: it must be ${accepts.join(' or ')}`;
  return refusal(415, 'INVALID_ARGUMENT', message, {
    headers: { 'accept-post': accepts.join(', ') },
  });
}

function foreignHost(host: string | undefined): HttpResponse {
  const message = `this node does not know the name "${host}" as its own: use its address, or start the nodes with --allowed-hosts ${host?.replace(/:\d*$/, '')}`;
  return refusal(403, 'PERMISSION_DENIED', message);
}

/** The answer where a path has no such method, or does not exist. */
function noRoute(
  table: RouteTable,
  path: string,
  method: string,
  routes: readonly Route[],
): HttpResponse {
  if (routes.length === 0) {
    const message = `there is nothing at ${path}; see paths for what there is`;
    const more = { code: 'unimplemented', paths: table.lines };
    return refusal(404, 'UNIMPLEMENTED', message, more);
  }
  const methods = routes.flatMap((each) => (each.method === 'GET' ? ['GET', 'HEAD'] : each.method));
  const headers = { allow: methods.join(', ') };
  if (method === 'OPTIONS') return { status: 204, headers };
  return refusal(405, 'UNIMPLEMENTED', `${path} takes ${headers.allow}, not ${method}`, {
    headers,
  });
}
