import http, { type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Caller, storedValueOf, type Told, textOf, type Wish } from './caller.ts';
import type { ClientTls } from './client-certificates.ts';
import { CallFailure, type Entry, executeWish, type KeyCalls } from './execute-wish.ts';

interface Request {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** The default of urllib3's `Retry`. */
const resendsMax = 10;
const responseMsMax = 8_000;
/** Further requests wait, so that a frozen node does not collect hundreds of connections. */
const connectionsPerNodeMax = 16;
const json = { 'content-type': 'application/json' };

/**
 * Sends requests over HTTP/1.1. Like urllib3, it resends a request to the same node whenever the
 * response has `Retry-After`, and shows the program only the last response. Keys must be text.
 */
export class HttpCaller implements Caller, KeyCalls {
  readonly kind = 'HTTP client';
  readonly #addresses: () => readonly string[];
  readonly #agent: http.Agent;
  readonly #scheme: string;
  #requests = 0;

  /** @param addresses returns the nodes to use in turn, as `host:port`. */
  constructor(addresses: () => readonly string[], tls: ClientTls | undefined) {
    const options = { keepAlive: true, maxSockets: connectionsPerNodeMax };
    this.#addresses = addresses;
    this.#agent = tls ? new https.Agent({ ...options, ...tls }) : new http.Agent(options);
    this.#scheme = tls ? 'https' : 'http';
  }

  call(wish: Wish): Promise<Told> {
    return executeWish(this, wish);
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
  }

  async get(wish: Wish): Promise<Entry> {
    const response = await this.#send({ method: 'GET', path: pathOf(wish) }, 404);
    const { status, headers, body } = response;
    if (status === 404) return { text: undefined, version: '', isVersionTold: false };
    const isJson = headers['content-type'] === json['content-type'];
    return { text: textOf(isJson ? JSON.parse(body) : body), version: versionOf(response) };
  }

  async put(wish: Wish, expected?: Entry) {
    const value = storedValueOf(wish);
    const isText = typeof value === 'string';
    const headers = { ...(!isText && json), ...(expected && conditionOf(expected)) };
    const body = isText ? value : JSON.stringify(value);
    const response = await this.#send({ method: 'PUT', path: pathOf(wish), headers, body }, 412);
    if (response.status === 412) return { applied: false } as const;
    return { applied: true, version: versionOf(response) } as const;
  }

  async delete(wish: Wish): Promise<string> {
    return versionOf(await this.#send({ method: 'DELETE', path: pathOf(wish) }));
  }

  async increment({ key, step, level }: Wish): Promise<Entry> {
    const path = '/quorate.v1.KeyValueService/Increment';
    const textKey = Buffer.from(key).toString();
    const body = JSON.stringify({ textKey, by: String(step), consistency: level });
    const sum = JSON.parse((await this.#send({ method: 'POST', path, headers: json, body })).body);
    return { text: String(sum.value), version: sum.version };
  }

  /** @param expectedStatus an error status that is a result of this request. */
  async #send(request: Request, expectedStatus?: number): Promise<Response> {
    const addresses = this.#addresses();
    const origin = `${this.#scheme}://${addresses[this.#requests++ % addresses.length]}`;
    for (let resends = 0; ; resends++) {
      const response = await this.#exchange(origin, request).catch((error: unknown) => {
        const { code = 'no response' } = error as NodeJS.ErrnoException;
        throw new CallFailure(code, code !== 'ECONNREFUSED');
      });
      const { status, headers, body } = response;
      if (status < 300 || status === expectedStatus) return response;
      if (headers['retry-after'] === undefined || resends === resendsMax) {
        const { reason, mayHaveApplied } = JSON.parse(body);
        throw new CallFailure(`${status} ${reason}`, mayHaveApplied !== false);
      }
      await sleep(Number(headers['retry-after']) * 1_000);
    }
  }

  async #exchange(origin: string, { method, path, headers, body }: Request): Promise<Response> {
    const { request } = this.#scheme === 'https' ? https : http;
    const signal = AbortSignal.timeout(responseMsMax);
    const options = { method, headers, signal, agent: this.#agent };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(origin + path, options, resolve)
        .on('error', reject)
        .end(body);
    });
    const status = response.statusCode ?? 0;
    return { status, headers: response.headers, body: await readText(response) };
  }
}

function pathOf({ key, level }: Wish): string {
  return `/v1/keys/${encodeURIComponent(Buffer.from(key).toString())}?consistency=${level}`;
}

function conditionOf({ text, version }: Entry): Record<string, string> {
  return text === undefined ? { 'if-none-match': '*' } : { 'if-match': `"${version}"` };
}

function versionOf({ headers }: Response): string {
  return headers.etag?.slice(1, -1) ?? '';
}
