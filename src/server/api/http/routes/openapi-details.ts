/** The OpenAPI description of the bodies and headers of routes that the .proto files do not cover. */
import type { Schema } from '../core/contract-schemas.ts';

export interface RouteDetails {
  readonly requestHeaders?: readonly Schema[];
  readonly requestContent?: Schema;
  /** Content of the 200 response, by media type. */
  readonly content?: Schema;
  readonly responseHeaders?: Schema;
}

const text = { type: 'string' };

function jsonObject(
  properties: Schema,
  required: readonly string[] = Object.keys(properties),
): RouteDetails {
  return { content: { 'application/json': { schema: { type: 'object', properties, required } } } };
}

function header(name: string, description: string): Schema {
  return { name, in: 'header', description, schema: text };
}

const value = {
  'text/plain': { schema: text },
  'application/json': { schema: {} },
  'application/octet-stream': { schema: { type: 'string', format: 'binary' } },
};

/** Generated clients choose the media type by the body's type, so no schema here may match everything. */
const writtenValue = {
  ...value,
  'application/json': {
    schema: {
      type: 'object',
      additionalProperties: true,
      description: 'Any other JSON value is accepted too.',
    },
  },
};

const responseHeaders = { ETag: { description: 'The version, in double quotes.', schema: text } };

const conditional: RouteDetails = {
  requestHeaders: [
    header(
      'If-Match',
      'Fails with 412 unless the key has one of these ETags, or any value for `*`.',
    ),
    header(
      'If-None-Match',
      'On a write, `*` requires an absent key. On a read, a matching ETag gives 304.',
    ),
  ],
  responseHeaders,
};

const details: Readonly<Record<string, RouteDetails>> = {
  'GET /v1/keys/{key}': { ...conditional, content: value },
  'PUT /v1/keys/{key}': { ...conditional, requestContent: writtenValue },
  'PATCH /v1/keys/{key}': { responseHeaders },
  'DELETE /v1/keys/{key}': conditional,
  'GET /v1/keys': jsonObject(
    {
      keys: { type: 'array', items: text },
      next: {
        ...text,
        description: 'The next page. Append it to the base URL, including any path prefix.',
      },
    },
    ['keys'],
  ),
  'GET /v1/watch': {
    requestHeaders: [header('Last-Event-ID', 'Resumes after the event with this id.')],
    content: { 'text/event-stream': { schema: text } },
  },
  'POST /put': jsonObject({ key: { type: ['string', 'integer'] }, value: {} }),
  'GET /get': jsonObject({ key: text, value: {} }),
  'DELETE /delete': jsonObject({ key: text }),
};

/** Routes without an entry, such as probes and metrics, respond with plain text. */
export function detailsOf(method: string, path: string): RouteDetails {
  return details[`${method} ${path}`] ?? { content: { 'text/plain': { schema: text } } };
}
