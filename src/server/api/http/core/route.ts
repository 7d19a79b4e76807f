import type { IncomingHttpHeaders } from 'node:http';
import type { User } from '../../../../config/users-file.ts';
import type { CallContext } from '../../../../model/request.ts';
import type { StreamContext } from '../../request/engine.ts';
import type { Schema } from './contract-schemas.ts';
import type { Query } from './query.ts';

/**
 * An HTTP endpoint: a function from a parsed request to a response. `httpHandler` reads bodies,
 * enforces limits and cross-site protection, and converts errors for all routes.
 */
export interface Route {
  /** A GET route also serves HEAD, and a probe also serves OPTIONS. */
  readonly method: 'GET' | 'PUT' | 'PATCH' | 'POST' | 'DELETE';
  /** A final segment in braces, as in `/v1/keys/{key}`, matches the rest of the path. */
  readonly path: string;
  /** A short description for OpenAPI and 404 responses. */
  readonly summary: string;
  /** Accepted query parameters; any by default. */
  readonly parameters?: readonly string[];
  /** Body size limit. If absent, the body is not buffered. */
  readonly bodyBytesMax?: number;
  /** Whether the buffered body may have `Content-Encoding: gzip`. */
  readonly acceptsGzip?: boolean;
  /** JSON Schema of the body, for OpenAPI. */
  readonly bodySchema?: Schema;
  /** Accepted media types of a POST; JSON by default. */
  readonly accepts?: readonly PostType[];
  /** Descriptions of the non-error responses by status, for OpenAPI. */
  readonly responses: Readonly<Record<number, string>>;
  /** Skips the `Host` and response quota checks. Only for probes, which reveal no data. */
  readonly isProbe?: boolean;
  /** Skips authentication. */
  readonly isPublic?: boolean;
  /** Adapts the 401 response to a request that fails authentication. */
  readonly unauthenticated?: (
    response: HttpResponse,
    headers: IncomingHttpHeaders,
  ) => Promise<HttpResponse>;
  readonly handle: (request: HttpRequest) => Promise<HttpResponse> | HttpResponse;
}

/** Media types that browsers never send cross-origin without a CORS preflight. */
export type PostType =
  | 'application/json'
  | 'application/proto'
  | 'application/connect+json'
  | 'application/connect+proto';

export interface HttpRequest extends Pick<StreamContext, 'retain'> {
  /** The value of the path parameter, still percent-encoded. */
  readonly rest: string;
  readonly query: Query;
  readonly headers: IncomingHttpHeaders;
  /** The type in `Content-Type`, in lower case and without parameters; empty if there is none. */
  readonly mediaType: string;
  /** The buffered body, if the route sets `bodyBytesMax`. */
  readonly body: Buffer;
  /** The body stream, for routes without `bodyBytesMax`. */
  readonly incoming: AsyncIterable<Uint8Array>;
  /** The timeout, cancellation and caller to pass to engine handlers. */
  readonly context: CallContext;
  /** The authenticated user; absent on public routes and in clusters without users. */
  readonly user?: User | undefined;
  /** For streams: calls back when `connect-timeout-ms` has passed; never without that header. */
  readonly onDeadline: (callback: () => void) => void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** A stream is read with backpressure and closed when the client disconnects. */
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array>;
  /** Whether a stream's headers wait for its first chunk. By default they are sent at once. */
  readonly defersHeaders?: boolean;
}

/** A JSON response, with a trailing newline for terminals. */
export function jsonResponse(status: number, json: unknown, indent?: number): HttpResponse {
  return jsonTextResponse(status, JSON.stringify(json, undefined, indent));
}

/** Like {@link jsonResponse}, for JSON that is already serialized. */
export function jsonTextResponse(status: number, text: string): HttpResponse {
  return { status, headers: { 'content-type': 'application/json' }, body: `${text}\n` };
}
