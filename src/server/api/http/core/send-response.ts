import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Delivery, ResponseQuota } from '../../request/response-quota.ts';
import type { HttpResponse } from './route.ts';

/** What every answer says, unless it says otherwise: a cache has to ask, a browser must not guess. */
const headersOfAll = {
  'cache-control': 'no-cache',
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
};

/** Writes an answer; a stream no faster than the client takes it. */
export async function sendResponse(
  { method }: IncomingMessage,
  response: ServerResponse,
  { status, headers, body = '' }: HttpResponse,
  responseQuota: ResponseQuota,
  delivery: Delivery,
): Promise<void> {
  if (isClosed(response, delivery)) return;
  const all = { ...headersOfAll, ...headers };
  if (typeof body === 'string' || body instanceof Uint8Array) {
    const hasBody = status !== 204 && status !== 304;
    const length = hasBody && { 'content-length': String(Buffer.byteLength(body)) };
    response.writeHead(status, { ...all, ...length });
    responseQuota.add(delivery, body.length);
    if (hasBody && method !== 'HEAD') response.end(body);
    else response.end();
    return;
  }
  // Without this header nginx holds back a streamed response until its buffer is full.
  response.writeHead(status, { ...all, 'x-accel-buffering': 'no' });
  // A watch would never end it.
  if (method === 'HEAD') return void response.end();
  // Whoever watches learns that it is heard before there is news.
  response.flushHeaders();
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
    if (!response.write(chunk)) await roomIn(response);
    if (isClosed(response, delivery)) return;
    responseQuota.taken(delivery, chunk.length);
  }
  response.end();
}

/** Settles when the client takes more, or has gone away. */
function roomIn(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const settle = () => {
      for (const event of ['drain', 'close']) response.off(event, settle);
      resolve();
    };
    for (const event of ['drain', 'close']) response.on(event, settle);
  });
}
