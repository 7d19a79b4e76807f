/**
 * Changes a key's TTL on a node without the Expire RPC, by rewriting the value with compare-and-set.
 * Such a node revives a key that expires between the read and the write.
 *
 * JSON goes through the node's HTTP API, which carries the stored bytes. Over gRPC it would become a
 * protobuf `Value`, which rounds long integers and loses formatting.
 */
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { isQuorateErrorCode, QuorateError } from '../../base/quorate-error.ts';
import { formatHostPort, parseHost } from '../../model/node-address.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { OutgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import { outgoingValue } from '../../wire/value-proto.ts';
import { type Credentials, callMetadata, channelCredentials } from './credentials.ts';
import type { GetResult, KeyCallResult } from './responses.ts';

/** The part of `NodeClient` that a rewrite uses. */
interface OlderNode {
  readonly target: string;
  readonly credentials: Credentials;
  call(request: OutgoingRequest, timeoutMs: number): Promise<KeyCallResult>;
}

/**
 * Executes an expire request.
 *
 * @param deadlineMs monotonic.
 * @returns the new version, or an empty string if the key is absent.
 * @throws QuorateError
 */
export async function rewriteWithTtl(
  clock: Clock,
  node: OlderNode,
  request: OutgoingRequest,
  deadlineMs: number,
): Promise<string> {
  const leftMs = () => {
    const ms = deadlineMs - clock.monotonicMs();
    if (ms > 0) return ms;
    const message = 'the TTL was not changed in time: the node is slow, or the key keeps changing';
    throw new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: false }, message);
  };
  for (;;) {
    const get = { ...request, kind: 'get', ttlMs: undefined } as const;
    const { value, version } = (await node.call(get, leftMs()).catch(notApplied)) as GetResult;
    if (value === undefined) return '';
    const put = { ...request, kind: 'put', conditional: { version } } as const;
    const written =
      value.kind === 'json'
        ? await rewriteJson(clock, node, put, leftMs())
        : await node.call({ ...put, value: outgoingValue(value) }, leftMs());
    if (written?.version !== undefined) return written.version;
  }
}

/** The error of a read does not say that nothing was written. */
function notApplied(thrown: unknown): never {
  const { code, details, message } = QuorateError.from(thrown);
  throw new QuorateError(code, { ...details, mayHaveApplied: false }, message);
}

/** @returns `undefined` if the key has changed. */
async function rewriteJson(
  clock: Clock,
  node: OlderNode,
  { key, level, ttlMs, conditional }: OutgoingRequest,
  timeoutMs: number,
): Promise<{ readonly version: string } | undefined> {
  const version = conditional?.version;
  const path = `/v1/keys/${Buffer.from(key).toString('hex').replace(/../g, '%$&')}?consistency=${level}`;
  const common = {
    ...callMetadata(node.credentials).toHttp2Headers(),
    'connect-timeout-ms': Math.ceil(timeoutMs),
  };
  const socket = new Socket();
  let session: ClientHttp2Session | undefined;
  const timer = clock.schedule(timeoutMs, () =>
    (session ?? socket).destroy(new Error('timed out')),
  );
  let mayHaveApplied = false;
  try {
    session = await openSession(socket, node);
    const stored = await send(session, { ...common, ':path': path });
    if (stored === undefined || stored.version !== version) return undefined;
    const put = {
      ':method': 'PUT',
      ':path': ttlMs === undefined ? path : `${path}&ttl=${ttlMs}ms`,
      'content-type': 'application/json',
      'if-match': `"${version}"`,
    };
    mayHaveApplied = true;
    return await send(session, { ...common, ...put }, stored.body);
  } catch (error: unknown) {
    if (error instanceof QuorateError) throw error;
    // CONNECTION_FAILED would make the client close its gRPC connection, which is unaffected.
    const message = `the HTTP API of ${node.target} failed: ${String(error)}`;
    throw new QuorateError('REPLICA_FAILURE', { mayHaveApplied }, message);
  } finally {
    timer.cancel();
    (session ?? socket).destroy();
  }
}

/** Connects with the same TLS settings and node verification as the gRPC channel. */
async function openSession(
  socket: Socket,
  { target, credentials }: OlderNode,
): Promise<ClientHttp2Session> {
  const colon = target.lastIndexOf(':');
  const port = Number(target.slice(colon + 1));
  await once(socket.connect(port, parseHost(target.slice(0, colon)) ?? ''), 'connect');
  // The HTTP API accepts any IP address as its host, but only the names that it was configured with.
  const authority = formatHostPort({
    host: credentials.tlsServerName ?? socket.remoteAddress ?? '',
    port,
  });
  const connection = await channelCredentials(credentials, () => undefined)
    ._createSecureConnector({ path: target }, {})
    .connect(socket);
  const origin = `${connection.secure ? 'https' : 'http'}://${authority}`;
  // A session error also fails the open request, which reports it.
  return connect(origin, { createConnection: () => connection.socket }).on(
    'error',
    () => undefined,
  );
}

/** @returns `undefined` if the key is absent or the condition failed. */
async function send(
  session: ClientHttp2Session,
  headers: OutgoingHttpHeaders,
  content?: Buffer,
): Promise<{ readonly version: string; readonly body: Buffer } | undefined> {
  const stream = session.request(headers).end(content);
  let response: IncomingHttpHeaders = {};
  stream.once('response', (received) => {
    response = received;
  });
  const body = await buffer(stream);
  const status = Number(response[':status']);
  if (status < 300 && response.etag) return { version: response.etag.slice(1, -1), body };
  if (!response['content-type']?.startsWith('application/json')) {
    const message =
      "changing the TTL of a JSON value needs a node later than 0.2.0, or access to the node's HTTP API";
    throw new QuorateError('UNIMPLEMENTED', { mayHaveApplied: content !== undefined }, message);
  }
  if (status === 404 || status === 412) return undefined;
  const { reason, message, mayHaveApplied } = JSON.parse(body.toString()) as ErrorBody;
  throw new QuorateError(
    isQuorateErrorCode(reason) ? reason : 'INTERNAL',
    { mayHaveApplied },
    message,
  );
}

interface ErrorBody {
  readonly reason: string;
  readonly message: string;
  readonly mayHaveApplied: boolean;
}
