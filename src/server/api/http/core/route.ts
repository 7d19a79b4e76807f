import type { IncomingHttpHeaders } from 'node:http';
import type { CallContext } from '../../../../model/request.ts';
import type { Schema } from './contract-schemas.ts';
import type { Query } from './query.ts';

/**
 * What a part of the HTTP door is made of: routes, each a function from a request that was read to an
 * answer that is still to be written. Bodies, limits, errors and the rules against foreign web pages
 * are dealt with once, around all of them.
 */
export interface Route {
  /** GET answers HEAD too. */
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** The path. A last segment in braces, as in `/v1/keys/{key}`, stands for all that follows. */
  readonly path: string;
  /** What it is for, in a few words: they are listed to whoever asks for a path that is not there. */
  readonly summary: string;
  /** The parameters that may follow the path; any if it does not say. */
  readonly parameters?: readonly string[];
  /** The longest body that it takes; without it, bodies are not read. */
  readonly bodyBytesMax?: number;
  /** What the JSON in its body has to be, as JSON Schema. */
  readonly bodySchema?: Schema;
  /** What a POST may contain; JSON if it does not say. */
  readonly accepts?: readonly PostType[];
  /** What its answers mean that are no errors, by status. */
  readonly answers: Readonly<Record<number, string>>;
  /** Whether to answer under any name of the node: for what gives nothing away. */
  readonly isForAnyHost?: boolean;
  /** Whether to answer those who do not say who they are: for what anybody may know. */
  readonly isPublic?: boolean;
  readonly handle: (request: HttpRequest) => Promise<HttpResponse> | HttpResponse;
}

/** No browser sends these to a foreign address without asking first. */
export type PostType =
  | 'application/json'
  | 'application/proto'
  | 'application/connect+json'
  | 'application/connect+proto';

export interface HttpRequest {
  /** What stands in the place of the last segment in braces, percent-encoded as it came. */
  readonly rest: string;
  readonly query: Query;
  readonly headers: IncomingHttpHeaders;
  /** The type in `Content-Type`, in lower case and without parameters; empty if there is none. */
  readonly mediaType: string;
  /** The whole body, where the route says how long it may be. */
  readonly body: Buffer;
  /** The body as it comes, for routes that do not say. */
  readonly incoming: AsyncIterable<Uint8Array>;
  /** For handlers of the engine: how long the caller waits, and word when it goes away. */
  readonly context: CallContext;
  /** The authenticated user; absent on public routes and in clusters without users. */
  readonly user?: string | undefined;
  /** For streams: calls back when `connect-timeout-ms` has passed; never without that header. */
  readonly onDeadline: (callback: () => void) => void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** A stream is read no faster than the client takes it, and ended when the client goes away. */
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array>;
}

/** An answer in JSON. It ends with a newline, for terminals. */
export function jsonResponse(status: number, json: unknown, indent?: number): HttpResponse {
  const headers = { 'content-type': 'application/json' };
  return { status, headers, body: `${JSON.stringify(json, undefined, indent)}\n` };
}
