import { decodeText } from '../../../../base/bytes.ts';
import { compactJson } from '../../../../base/exact-json.ts';
import { requestBytesMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import {
  type ConsistencyLevel,
  defaultConsistencyLevel,
  requiredAcks,
} from '../../../../model/consistency-level.ts';
import type { ReadResult } from '../../../../model/request.ts';
import type { Value } from '../../../../model/versioned-value.ts';
import { keyFromWire, spellingToWire, type WireKeySpelling } from '../../../../wire/key-proto.ts';
import { exactJsonText, valueFromWire } from '../../../../wire/value-proto.ts';
import type { Handlers } from '../../request/engine.ts';
import { refusal } from '../core/errors.ts';
import { parseJsonBody } from '../core/json-body.ts';
import { levelIn, type Query } from '../core/query.ts';
import {
  type HttpRequest,
  type HttpResponse,
  jsonResponse,
  jsonTextResponse,
  type Route,
} from '../core/route.ts';
import { type KeyHandlers, withExpiry, writeKey } from './key-routes.ts';

type PutGetDeleteHandlers = KeyHandlers & Pick<Handlers, 'locateKey'>;

/** `/put`, `/get` and `/delete`: a minimal JSON interface that never goes below QUORUM. */
export function putGetDeleteRoutes(handlers: PutGetDeleteHandlers): readonly Route[] {
  const summary = 'minimal JSON interface at QUORUM';
  return [
    {
      method: 'POST',
      path: '/put',
      summary: `${summary}, with {"key": …, "value": …}`,
      parameters: ['consistency', 'ttl', 'expire-time'],
      responses: { 200: 'The key and the value.' },
      bodyBytesMax: requestBytesMax,
      bodySchema: pairSchema,
      handle: async (given) => {
        const request = { ...given, query: effectiveParameters(given.query) };
        const { key, value } = parsePair(request.body);
        const written = withExpiry(storedValue(value), request.query);
        const base = { ...baseOf(key), level: await writeLevel(handlers, request, key) };
        const response = await writeKey(handlers, request, { kind: 'put', ...base, ...written });
        if (response.status === 412) return response;
        return typeof value === 'string'
          ? jsonResponse(200, { key, value })
          : pairResponse(key, written.value);
      },
    },
    {
      method: 'GET',
      path: '/get',
      summary,
      parameters: ['key'],
      responses: { 200: 'The key and the value.' },
      handle: async ({ query, context }) => {
        const key = query.get('key') ?? '';
        const result = await handlers.get({ kind: 'get', ...baseOf(key) }, context);
        return pairResponse(key, (result as ReadResult).record?.value);
      },
    },
    {
      method: 'DELETE',
      path: '/delete',
      summary,
      parameters: ['key', 'consistency'],
      bodyBytesMax: requestBytesMax,
      responses: { 200: 'The key.' },
      handle: async (request) => {
        const key = request.query.get('key') ?? '';
        const base = { ...baseOf(key), level: await writeLevel(handlers, request, key) };
        const response = await writeKey(handlers, request, {
          kind: 'delete',
          ...base,
          value: undefined,
        });
        return response.status === 412 ? response : jsonResponse(200, { key });
      },
    },
  ];
}

const pairSchema = {
  type: 'object',
  required: ['key', 'value'],
  properties: { key: { type: ['string', 'integer'], minLength: 1 }, value: {} },
  additionalProperties: false,
};

function baseOf(key: WireKeySpelling) {
  const bytes = keyFromWire(spellingToWire(key));
  return { key: bytes, level: defaultConsistencyLevel, isExplained: false };
}

/** The values of parameters that only spell out a default: no expiry, and QUORUM. */
const defaults = /^(ttl=(never|0(ms|s|m|h|d)?)|consistency=(strong|eventual))$/i;

function effectiveParameters(query: Query): Query {
  return new Map([...query].filter(([name, text]) => !defaults.test(`${name}=${text}`)));
}

/** The weakest linearizable level that waits for as many replicas as `consistency` asks for. */
async function writeLevel(
  handlers: PutGetDeleteHandlers,
  { query, context }: HttpRequest,
  key: WireKeySpelling,
): Promise<ConsistencyLevel> {
  const level = levelIn(effectiveParameters(query));
  if (level === 'ALL') return level;
  if (level === 'ONE' || level === 'QUORUM') return 'QUORUM';
  const { preferenceList } = await handlers.locateKey({ keyForm: spellingToWire(key) }, context);
  const replicas = preferenceList.length;
  const required = requiredAcks(level, replicas);
  // The coordinator refuses a level that the ring cannot satisfy.
  if (required > replicas) return level;
  return required > requiredAcks('QUORUM', replicas) ? 'ALL' : 'QUORUM';
}

function storedValue(value: unknown): Value {
  if (typeof value === 'string') return valueFromWire({ $case: 'value', value });
  const text = exactJsonText(value);
  return valueFromWire(text ? { $case: 'jsonText', value: text } : { $case: 'json', value });
}

function pairResponse(key: string | number, value: Value | undefined): HttpResponse {
  if (value === undefined) return refusal(404, 'NOT_FOUND', 'the key has no value');
  const text = decodeText(value.bytes) ?? '';
  if (value.kind === 'text') return jsonResponse(200, { key, value: text });
  if (value.kind === 'json') {
    return jsonTextResponse(200, `{"key":${JSON.stringify(key)},"value":${compactJson(text)}}`);
  }
  const message = `the value is binary and cannot be returned as JSON: GET /v1/keys/${encodeURIComponent(key)}`;
  return refusal(406, 'UNIMPLEMENTED', message);
}

/** Parses the body of `/put`. @throws QuorateError INVALID_ARGUMENT */
function parsePair(body: Buffer): { readonly key: string | number; readonly value: unknown } {
  const { key, value, ...others } = { ...(parseJsonBody(body) as object) } as Record<
    string,
    unknown
  >;
  const isPair = value !== undefined && Object.keys(others).length === 0;
  if (isPair && (typeof key === 'string' || typeof key === 'number')) return { key, value };
  const message = 'the body must be {"key": "a text or a number", "value": "anything"}';
  throw new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}
