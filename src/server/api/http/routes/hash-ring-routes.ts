import { decodeText, encodeText } from '../../../../base/bytes.ts';
import { parseIfRounded, stringifyExact } from '../../../../base/exact-json.ts';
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
import { valueFromJsonText, valueFromWire } from '../../../../wire/value-proto.ts';
import type { Handlers } from '../../request/engine.ts';
import { refusal } from '../core/errors.ts';
import { parseJsonBody } from '../core/json-body.ts';
import { effectiveParameters, levelIn } from '../core/query.ts';
import {
  type HttpRequest,
  type HttpResponse,
  jsonResponse,
  jsonTextResponse,
  type Route,
} from '../core/route.ts';
import { type KeyHandlers, withExpiry, writeKey } from './key-routes.ts';

type PlainHandlers = KeyHandlers & Pick<Handlers, 'locateKey'>;

/** `/put`, `/get` and `/delete`: a minimal JSON interface that never goes below QUORUM. */
export function hashRingRoutes(handlers: PlainHandlers): readonly Route[] {
  const summary = 'minimal JSON interface at QUORUM';
  return [
    {
      method: 'POST',
      path: '/put',
      summary: `${summary}, with {"key": …, "value": …}`,
      responses: { 200: 'The key and the value.' },
      bodyBytesMax: requestBytesMax,
      bodySchema: pairSchema,
      handle: async (request) => {
        const { key, value } = parsePair(request.body);
        const written = withExpiry(
          storedValue(value, request.body),
          effectiveParameters(request.query),
        );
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

/**
 * The weakest linearizable level that waits for as many replicas as `consistency` asks for. Programs
 * that pass a weaker level have always had QUORUM on these routes, and may depend on it.
 */
async function writeLevel(
  handlers: PlainHandlers,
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

function storedValue(value: unknown, body: Buffer): Value {
  if (typeof value === 'string') return valueFromWire({ $case: 'value', value });
  const validated = valueFromWire({ $case: 'json', value });
  const exact = parseIfRounded(decodeText(body) ?? '') as { readonly value: unknown } | undefined;
  return exact ? valueFromJsonText(encodeText(stringifyExact(exact.value))) : validated;
}

function pairResponse(key: string | number, value: Value | undefined): HttpResponse {
  if (value === undefined) return refusal(404, 'NOT_FOUND', 'the key has no value');
  const text = decodeText(value.bytes) ?? '';
  if (value.kind === 'text') return jsonResponse(200, { key, value: text });
  if (value.kind === 'json') {
    const body = stringifyExact({ key, value: parseIfRounded(text) ?? JSON.parse(text) });
    return jsonTextResponse(200, body);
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
