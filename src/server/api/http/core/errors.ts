import type { QuorateError } from '../../../../base/quorate-error.ts';
import { shorten } from '../../../../base/quote.ts';
import { errorToConnect } from './connect-error.ts';
import { type HttpResponse, jsonResponse } from './route.ts';

/** HTTP error responses: JSON with `code`, `reason`, `message` and `mayHaveApplied`. */

/** The response for an error on a REST route. */
export function errorResponse(error: QuorateError): HttpResponse {
  const { status, body } = errorToConnect(error);
  const { code, message } = body;
  return errorJson(plainStatus(error, status), error.code, { code, message }, error);
}

/** The response for an error on a Connect route, including its details. */
export function connectErrorResponse(error: QuorateError): HttpResponse {
  const { status, body } = errorToConnect(error);
  return errorJson(status, error.code, body, error);
}

/**
 * An error response that the HTTP layer produces itself; no write was applied.
 *
 * @param reason the machine-readable error code.
 * @param more additional JSON members.
 */
export function refusal(
  status: keyof typeof codes,
  reason: string,
  message: string,
  {
    headers,
    ...more
  }: { readonly headers?: HttpResponse['headers'] } & Record<string, unknown> = {},
): HttpResponse {
  const body = { code: codes[status], message: shorten(message), ...more };
  const response = errorJson(status, reason, body, { mayHaveApplied: false });
  return { ...response, headers: { ...response.headers, ...headers } };
}

/** Makes a response a 401 with a Bearer challenge, for which a browser opens no sign-in dialog. */
export function withoutDialog(response: HttpResponse): HttpResponse {
  const headers = { ...response.headers, 'www-authenticate': 'Bearer realm="Quorate"' };
  return { ...response, status: 401, headers };
}

const codes = {
  400: 'invalid_argument',
  403: 'permission_denied',
  404: 'not_found',
  405: 'unimplemented',
  406: 'failed_precondition',
  408: 'deadline_exceeded',
  412: 'failed_precondition',
  413: 'resource_exhausted',
  415: 'invalid_argument',
  501: 'unimplemented',
} as const;

/** Connect maps FAILED_PRECONDITION to 400. REST routes use 503 if the error is retryable. */
function plainStatus({ code, retryable }: QuorateError, status: number): number {
  return retryable && status < 500 && code !== 'OVERLOADED' ? 503 : status;
}

function errorJson(
  status: number,
  reason: string,
  { code, message, ...rest }: { readonly code: string; readonly message: string },
  { mayHaveApplied }: { readonly mayHaveApplied: boolean },
): HttpResponse {
  // Indented for reading in a terminal.
  const response = jsonResponse(status, { code, reason, message, mayHaveApplied, ...rest }, 2);
  if (status === 401) {
    // Makes a browser prompt for the user name and API token, and remember them.
    return {
      ...response,
      headers: { ...response.headers, 'www-authenticate': 'Basic realm="Quorate"' },
    };
  }
  // HTTP libraries resend a request that gets this header, which could apply a write twice.
  if (mayHaveApplied || (status !== 429 && status !== 503)) return response;
  return { ...response, headers: { ...response.headers, 'retry-after': '1' } };
}
