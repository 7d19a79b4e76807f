import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { refusal } from '../core/errors.ts';
import type { HttpResponse } from '../core/route.ts';

/**
 * The files of the page, as `scripts/build-page.js` has made them. They are read when they are asked
 * for: browsers keep all but the first for ever, since a change of their content changes their names.
 */
const folder = new URL('../../../../../page/', import.meta.url);
const typeOf: Readonly<Record<string, string>> = { js: 'text/javascript', css: 'text/css' };
/** Anything else might lead out of the folder. */
const assetPattern = /^[a-z]+-[A-Z0-9]{8}\.(js|css)$/;

/** The page itself. Nothing in it may come from elsewhere, and no other page may show it in a frame. */
export function pageFile(headers: IncomingHttpHeaders): Promise<HttpResponse> {
  return fileAnswer('index.html', headers, {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy': `default-src 'self'; img-src 'self' data:; base-uri 'none'; frame-ancestors 'none'`,
    'referrer-policy': 'no-referrer',
    vary: 'accept, accept-encoding',
  });
}

/** What the page loads. */
export async function assetFile(name: string, headers: IncomingHttpHeaders): Promise<HttpResponse> {
  const [, ending = ''] = assetPattern.exec(name) ?? [];
  if (ending === '') return missing(name);
  return fileAnswer(name, headers, {
    'content-type': `${typeOf[ending]}; charset=utf-8`,
    'cache-control': 'public, max-age=31536000, immutable',
    vary: 'accept-encoding',
  });
}

async function fileAnswer(
  name: string,
  { 'accept-encoding': encodings = '' }: IncomingHttpHeaders,
  headers: Readonly<Record<string, string>>,
): Promise<HttpResponse> {
  const isZipped = /\bgzip\b/.test(String(encodings));
  const encoding = isZipped ? { 'content-encoding': 'gzip' } : {};
  try {
    const body = await readFile(new URL(isZipped ? `${name}.gz` : name, folder));
    return { status: 200, headers: { ...headers, ...encoding }, body };
  } catch {
    return missing(name);
  }
}

function missing(name: string): HttpResponse {
  return refusal(404, 'NOT_FOUND', `the dashboard has no file "${name}": load the page again`);
}
