import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Delivery, ResponseQuota } from '../../request/response-quota.ts';
import type { HttpResponse } from './route.ts';

/** Caches must revalidate; browsers must not sniff types or embed responses in other sites. */
const defaultHeaders = {
  'cache-control': 'no-cache',
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
};

/** Writes a response and charges it to the quota, applying backpressure to streams. */
export async function sendResponse(
  { method }: IncomingMessage,
  response: ServerResponse,
  { status, headers, body = '', defersHeaders }: HttpResponse,
  responseQuota: ResponseQuota,
  delivery: Delivery,
): Promise<void> {
  if (isClosed(response, delivery)) return;
  const all = { ...defaultHeaders, ...headers };
  if (typeof body === 'string' || body instanceof Uint8Array) {
    const hasBody = status !== 204 && status !== 304;
    const length = hasBody && { 'content-length': String(Buffer.byteLength(body)) };
    response.writeHead(status, { ...all, ...length });
    responseQuota.add(delivery, body.length);
    if (hasBody && method !== 'HEAD') response.end(body);
    else response.end();
    return;
  }
  // On HTTP/2, `writeHead` would send the headers at once.
  response.statusCode = status;
  for (const [name, value] of Object.entries(all)) response.setHeader(name, value);
  // Without this header nginx holds back a streamed response until its buffer is full.
  response.setHeader('x-accel-buffering', 'no');
  // Skip the stream: a watch never ends.
  if (method === 'HEAD') return void response.end();
  if (defersHeaders !== true) response.flushHeaders();
  await sendStream(response, body, responseQuota, delivery);
}

/** HTTP/2 responses have no `destroyed` property, and writing to a closed one would wait forever. */
function isClosed(response: ServerResponse, delivery: Delivery): boolean {
  return response.destroyed || delivery.isOver;
}

async function sendStream(
  response: ServerResponse,
  body: AsyncIterable<Uint8Array>,
  responseQuota: ResponseQuota,
  delivery: Delivery,
): Promise<void> {
  for await (const chunk of body) {
    if (isClosed(response, delivery)) return;
    responseQuota.add(delivery, chunk.length);
    if (!response.write(chunk)) await drained(response);
    if (isClosed(response, delivery)) return;
    responseQuota.taken(delivery, chunk.length);
  }
  // The client may never read the end of the stream, but the last page is no longer retained.
  responseQuota.close(delivery);
  response.end();
}

/** Resolves when the response is writable again or closed. */
function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const settle = () => {
      for (const event of ['drain', 'close']) response.off(event, settle);
      resolve();
    };
    for (const event of ['drain', 'close']) response.on(event, settle);
  });
}
