import { consistencyLevels } from '../../../../model/consistency-level.ts';
import { contractSchemas, type Schema, type SchemaMethod } from '../core/contract-schemas.ts';
import { jsonResponse, type Route } from '../core/route.ts';
import { detailsOf } from './openapi-details.ts';

/** `/openapi.json`: generated from the protobuf descriptors and the route table. */
export function openapiRoute(routes: readonly Route[]): Route {
  let cached: ReturnType<typeof jsonResponse> | undefined;
  return {
    method: 'GET',
    path: '/openapi.json',
    summary: 'the OpenAPI 3.1 description of this API',
    isPublic: true,
    responses: { 200: 'This document.' },
    handle: () => {
      cached ??= jsonResponse(200, openapiDocument(routes));
      return cached;
    },
  };
}

function openapiDocument(routes: readonly Route[]): unknown {
  const { methods, schemas } = contractSchemas();
  const paths: Record<string, Record<string, unknown>> = {};
  for (const method of methods) paths[method.path] = { post: methodOperation(method) };
  for (const route of routes) {
    if (route.path.endsWith('/{method}')) continue;
    paths[route.path] = { ...paths[route.path], [route.method.toLowerCase()]: operation(route) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Quorate',
      version: 'v1',
      license: { name: 'MIT', identifier: 'MIT' },
      description: 'A replicated key-value store. Every node serves this API on its client port.',
    },
    // Relative to this document, so that it is also right under a proxy's path prefix.
    servers: [{ url: '.' }],
    // The empty requirement covers clusters without users, and client certificates.
    security: [{ bearer: [] }, { basic: [] }, {}],
    paths,
    components: {
      securitySchemes: {
        bearer: {
          type: 'http',
          scheme: 'bearer',
          description: 'The API token from `quorate user add`.',
        },
        basic: {
          type: 'http',
          scheme: 'basic',
          description: 'The user name, with the API token as password.',
        },
      },
      schemas: { ...schemas, Error: errorSchema },
      responses: {
        Error: {
          description: 'The request failed, or its outcome is unknown.',
          content: jsonOf({ $ref: '#/components/schemas/Error' }),
        },
      },
    },
  };
}

const jsonOf = (schema: Schema) => ({ 'application/json': { schema } });
const failed = { $ref: '#/components/responses/Error' };
const errorResponses = { '4XX': failed, '5XX': failed };

function methodOperation({ service, name, description, request, response }: SchemaMethod): unknown {
  return {
    operationId: name,
    tags: [service],
    summary: description.replace(/[.:] .*/s, '.'),
    description,
    requestBody: { required: true, content: jsonOf(request) },
    responses: {
      200: { description: 'The response.', content: jsonOf(response) },
      ...errorResponses,
    },
  };
}

function operation(route: Route): unknown {
  const { method, path, summary, parameters = [], bodySchema, responses } = route;
  const [, inPath] = /\{(.*)\}/.exec(path) ?? [];
  const {
    requestHeaders = [],
    requestContent,
    content,
    responseHeaders: headers,
  } = detailsOf(method, path);
  const inQuery = parameters
    .filter((name) => name !== inPath)
    // A key is required unless a prefix can take its place.
    .map((name) => ({
      name,
      in: 'query',
      required: name === 'key' && !parameters.includes('prefix'),
      ...queryParameters[name],
    }));
  const pathParameter = { name: inPath, in: 'path', required: true, schema: { type: 'string' } };
  return {
    summary,
    parameters: [...(inPath === undefined ? [] : [pathParameter]), ...inQuery, ...requestHeaders],
    ...(route.isPublic && { security: [] }),
    ...(bodySchema !== undefined && {
      requestBody: { required: true, content: jsonOf(bodySchema) },
    }),
    ...(requestContent && { requestBody: { content: requestContent } }),
    responses: {
      ...Object.fromEntries(
        Object.entries(responses).map(([status, description]) => [
          status,
          { description, headers, ...(status === '200' && { content }) },
        ]),
      ),
      ...errorResponses,
    },
  };
}

const queryParameters: Readonly<Record<string, Schema>> = {
  after: {
    description: 'Resumes after this key. The `next` link of a response sets it.',
    schema: { type: 'string' },
  },
  consistency: {
    description: 'How many replicas must respond. Defaults to QUORUM.',
    schema: { type: 'string', enum: consistencyLevels },
  },
  current: {
    description: 'Whether to send the current values first.',
    schema: { type: 'boolean', default: false },
  },
  'expire-time': {
    description: 'Absolute expiry time, in place of `ttl`. A past time leaves the key absent.',
    schema: { type: 'string', format: 'date-time' },
  },
  key: { schema: { type: 'string', minLength: 1 } },
  limit: {
    description: 'Maximum number of keys.',
    schema: { type: 'integer', minimum: 1, maximum: 1_000, default: 100 },
  },
  prefix: {
    description: 'The key prefix: text, or `hex:` and hexadecimal digits. Defaults to all keys.',
    schema: { type: 'string' },
  },
  reverse: {
    description: 'Lists keys in descending order.',
    schema: { type: 'boolean', default: false },
  },
  ttl: {
    description:
      'Time to live, such as `90s`, `15m`, `1h` or `7d`. PATCH requires it, and accepts `never`.',
    schema: { type: 'string', pattern: '^(([0-9]+([.][0-9]+)?(ms|s|m|h|d))+|never)$' },
  },
};

const errorSchema = {
  type: 'object',
  required: ['code', 'reason', 'message', 'mayHaveApplied'],
  properties: {
    code: { type: 'string', description: 'The Connect name of the gRPC status.' },
    reason: { type: 'string', description: 'The stable, machine-readable error code.' },
    message: { type: 'string', description: 'A human-readable description.' },
    mayHaveApplied: {
      type: 'boolean',
      description: 'Whether a write that failed may be visible, now or later.',
    },
  },
};
