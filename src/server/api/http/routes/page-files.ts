import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { refusal } from '../core/errors.ts';
import type { HttpResponse } from '../core/route.ts';

/**
 * The dashboard as built by `scripts/build-page.js`, read on each request. Asset names contain a
 * content hash, so browsers cache everything but `index.html` indefinitely.
 */
const folder = new URL('../../../../../page/', import.meta.url);
const typeOf: Readonly<Record<string, string>> = { js: 'text/javascript', css: 'text/css' };
/** Prevents path traversal. */
const assetPattern = /^[a-z]+-[A-Z0-9]{8}\.(js|css)$/;
/** The reads in progress, by file name. */
const reads = new Map<string, Promise<Buffer>>();

/** Serves `index.html` with a policy that forbids external resources and framing. */
export function pageFile(headers: IncomingHttpHeaders): Promise<HttpResponse> {
  return fileResponse('index.html', headers, {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy': `default-src 'self'; img-src 'self' data:; base-uri 'none'; frame-ancestors 'none'`,
    'referrer-policy': 'no-referrer',
    vary: 'accept, accept-encoding',
  });
}

/** Serves a script or stylesheet. */
export async function assetFile(name: string, headers: IncomingHttpHeaders): Promise<HttpResponse> {
  const [, extension = ''] = assetPattern.exec(name) ?? [];
  if (extension === '') return notFound(name);
  return fileResponse(name, headers, {
    'content-type': `${typeOf[extension]}; charset=utf-8`,
    'cache-control': 'public, max-age=31536000, immutable',
    vary: 'accept-encoding',
  });
}

async function fileResponse(
  name: string,
  { 'accept-encoding': encodings = '' }: IncomingHttpHeaders,
  headers: Readonly<Record<string, string>>,
): Promise<HttpResponse> {
  const isZipped = /\bgzip\b/.test(String(encodings));
  const encoding = isZipped ? { 'content-encoding': 'gzip' } : {};
  try {
    const body = await readShared(isZipped ? `${name}.gz` : name);
    return { status: 200, headers: { ...headers, ...encoding }, body };
  } catch {
    return notFound(name);
  }
}

/** Concurrent requests share one read, so that each does not hold a descriptor and a copy. */
function readShared(name: string): Promise<Buffer> {
  const read = reads.get(name) ?? readFile(new URL(name, folder)).finally(() => reads.delete(name));
  reads.set(name, read);
  return read;
}

function notFound(name: string): HttpResponse {
  return refusal(404, 'NOT_FOUND', `the dashboard has no file "${name}": load the page again`);
}
