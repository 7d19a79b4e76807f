import type { QuorateError } from '../../../../base/quorate-error.ts';
import { errorToConnect } from './connect-error.ts';
import { type HttpResponse, jsonResponse } from './route.ts';

/** Errors as answers: JSON with `code`, `reason`, `message` and `mayHaveApplied`. */

/** The answer for an error of the engine. */
export function errorResponse(error: QuorateError): HttpResponse {
  const { status, body } = errorToConnect(error);
  const { code, message } = body;
  return errorJson(plainStatus(error, status), error.code, { code, message }, error);
}

/** The same for clients of the Connect protocol, which also read the details. */
export function connectErrorResponse(error: QuorateError): HttpResponse {
  const { status, body } = errorToConnect(error);
  return errorJson(status, error.code, body, error);
}

/**
 * An answer that says no before the engine was asked.
 *
 * @param reason what programs branch on.
 * @param more members of the JSON, beside those of every error.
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
  const body = { code: codes[status], message, ...more };
  const answer = errorJson(status, reason, body, { mayHaveApplied: false });
  return { ...answer, headers: { ...answer.headers, ...headers } };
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

/** To Connect a failed precondition is a bad request, although clocks and disks recover. */
function plainStatus({ code, retryable }: QuorateError, status: number): number {
  return retryable && status < 500 && code !== 'OVERLOADED' ? 503 : status;
}

function errorJson(
  status: number,
  reason: string,
  { code, message, ...rest }: { readonly code: string; readonly message: string },
  { mayHaveApplied }: { readonly mayHaveApplied: boolean },
): HttpResponse {
  // Indented, since people read it in terminals.
  const answer = jsonResponse(status, { code, reason, message, mayHaveApplied, ...rest }, 2);
  if (status === 401) {
    // A browser then asks for name and secret by itself, and keeps them.
    return {
      ...answer,
      headers: { ...answer.headers, 'www-authenticate': 'Basic realm="Quorate"' },
    };
  }
  if (status !== 429 && status !== 503) return answer;
  return { ...answer, headers: { ...answer.headers, 'retry-after': '1' } };
}
