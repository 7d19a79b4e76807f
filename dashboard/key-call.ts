/**
 * Sends single-key requests to the JSON API and describes their outcomes. A write with an unknown
 * outcome is never shown as failed, because it may still take effect.
 */
import { encodeText } from '../src/base/bytes.ts';
import { formatHexKey } from '../src/config/key-spelling.ts';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';

export interface KeyRequest {
  readonly verb: Verb;
  readonly key: string;
  readonly level: ConsistencyLevel;
  /** The value to write, interpreted according to `kind`. */
  readonly value: string;
  readonly kind: ValueKind;
  /** A duration such as `60s`; empty for no expiry. */
  readonly ttl: string;
  /** Makes a write a compare-and-set. */
  readonly condition?: { readonly ifVersion: string } | { readonly ifAbsent: true };
}

export type Verb = 'read' | 'write' | 'delete';
export type ValueKind = 'text' | 'json';

/** A Get, Put or Delete response in protobuf's JSON mapping, which omits default values. */
export interface KeyResponse {
  readonly found?: boolean;
  readonly value?: string;
  readonly rawValue?: string;
  /** Only in the entries of a list. */
  readonly json?: unknown;
  readonly valueIsJson?: boolean;
  /** The stored JSON text, pretty-printed only if that is lossless. */
  readonly jsonText?: string;
  readonly version?: string;
  readonly writeTime?: string;
  readonly expireTime?: string;
  readonly explanation?: Explanation;
  readonly applied?: boolean;
  /** How far the node's clock is ahead of the browser's. Added by the page. */
  readonly clockOffsetMs?: number;
}

interface Explanation {
  readonly coordinator?: string;
  readonly token?: number;
  readonly required?: number;
  readonly received?: number;
  readonly replicas?: readonly ReplicaReport[];
  readonly repairsStarted?: number;
  readonly superseded?: boolean;
}

export interface ReplicaReport {
  readonly node: string;
  readonly state: string;
  readonly hinted?: boolean;
  readonly version?: string;
  readonly milliseconds?: number;
}

export interface KeyError {
  readonly message: string;
  readonly mayHaveApplied: boolean;
  readonly isConflict?: true;
}

export interface Outcome {
  readonly request: KeyRequest;
  readonly result: KeyResponse | KeyError;
  /** Whether a watch event, rather than the user, triggered the read. */
  readonly isUpdate?: boolean;
}

const methods = { read: 'Get', write: 'Put', delete: 'Delete' } as const;

/** A browser silently resends a request whose connection closed, so a write can conflict with itself. */
const conflict: KeyError = {
  message:
    'Either another client changed it, or your write succeeded and the browser sent it twice. Your draft is kept: choose "Read it", then write again if needed.',
  mayHaveApplied: true,
  isConflict: true,
};

/** Sends the request. Never rejects: errors are part of the outcome. */
export async function callKey(request: KeyRequest): Promise<Outcome> {
  const { verb, kind, value, ttl } = request;
  if (verb === 'write' && Number.parseFloat(ttl) <= 0) {
    const message = 'The value expired while you were editing it: choose a new expiry.';
    return { request, result: { message, mayHaveApplied: false } };
  }
  try {
    if (verb === 'write' && kind === 'json') JSON.parse(value);
  } catch (error: unknown) {
    return { request, result: { message: `This is not JSON: ${error}`, mayHaveApplied: false } };
  }
  try {
    return { request, result: await sendRequest(request) };
  } catch {
    const message = 'The connection was lost before the node responded.';
    return { request, result: { message, mayHaveApplied: verb !== 'read' } };
  }
}

async function sendRequest(request: KeyRequest): Promise<KeyResponse | KeyError> {
  const { verb, key, level, value, kind, ttl, condition } = request;
  const isJson = verb === 'write' && kind === 'json';
  if (isJson && !isExact(value)) return putVerbatim(request);
  const form = isJson ? { json: JSON.parse(value) as unknown } : { value };
  const written = verb === 'write' ? { ...form, ...condition, ...(ttl !== '' && { ttl }) } : {};
  const fields = verb === 'read' ? { jsonAsText: true } : written;
  const response = await fetch(`./quorate.v1.KeyValueService/${methods[verb]}`, {
    method: 'POST',
    headers: jsonType,
    body: JSON.stringify({ ...keyField(key), consistency: level, explain: true, ...fields }),
  });
  if (!response.ok) return errorOf(response, verb);
  const result = (await response.json()) as KeyResponse;
  if (verb === 'write' && condition && !result.applied) return conflict;
  const received = { ...result, clockOffsetMs: clockOffsetOf(response) };
  return result.valueIsJson ? { ...received, jsonText: prettyPrint(result.value ?? '') } : received;
}

/**
 * Writes JSON verbatim through the REST route, because protobuf's `Value` would round long numbers
 * to doubles. This route returns no per-replica explanation.
 */
async function putVerbatim({
  key,
  level,
  value,
  ttl,
  condition,
}: KeyRequest): Promise<KeyResponse | KeyError> {
  const query = new URLSearchParams({ consistency: level, ...(ttl !== '' && { ttl }) });
  const precondition =
    condition &&
    ('ifVersion' in condition
      ? { 'if-match': `"${condition.ifVersion}"` }
      : { 'if-none-match': '*' });
  const put = { method: 'PUT', headers: { ...jsonType, ...precondition }, body: value };
  const response = await fetch(`${urlOf(key)}&${query}`, put);
  if (response.ok) return { version: response.headers.get('etag')?.split('"')[1] ?? '' };
  return response.status === 412 ? conflict : errorOf(response, 'write');
}

/** A proxy's error has no `mayHaveApplied`, and may follow a write that the node has applied. */
async function errorOf(response: Response, verb: KeyRequest['verb']): Promise<KeyError> {
  const body = (await response.json()) as Partial<KeyError>;
  const { message = `HTTP status ${response.status}`, mayHaveApplied = verb !== 'read' } = body;
  return { ...body, message, mayHaveApplied };
}

/** How far the node's clock is ahead. The Date header has whole seconds, so a small offset is noise. */
export function clockOffsetOf({ headers }: Response): number {
  const offsetMs = Date.parse(headers.get('date') ?? '') - Date.now();
  return Math.abs(offsetMs) > 2_000 ? offsetMs : 0;
}

const jsonType = { 'content-type': 'application/json' };

/** Whether the JSON survives parsing and serialization unchanged, apart from whitespace. */
function isExact(text: string): boolean {
  const dense = text.replace(/("(?:[^"\\]|\\.)*")|\s+/g, '$1');
  return dense === JSON.stringify(JSON.parse(text));
}

const prettyPrint = (json: string) =>
  isExact(json) ? JSON.stringify(JSON.parse(json), undefined, 2) : json;

/** The hex digits of a key written as `hex:00ff`, the same syntax as on the command line. */
function digitsOf(key: string): string | undefined {
  return /^hex:((?:[0-9a-fA-F]{2})+)$/.exec(key)?.[1];
}

/** The bytes of a key that is written as text or as `hex:00ff`. */
export function keyBytes(key: string): Uint8Array {
  const pairs = digitsOf(key)?.match(/../g);
  return pairs ? Uint8Array.from(pairs, (pair) => Number.parseInt(pair, 16)) : encodeText(key);
}

function keyField(key: string): { readonly textKey: string } | { readonly rawKey: string } {
  if (digitsOf(key) === undefined) return { textKey: key };
  return { rawKey: btoa(String.fromCharCode(...keyBytes(key))) };
}

/** Puts the key in the query, because browsers and proxies rewrite `..` and `//` in paths. */
function urlOf(key: string): string {
  return `./v1/keys/?key=${formatHexKey(keyBytes(key))}`;
}

export interface Draft {
  readonly value: string;
  readonly kind: ValueKind;
  /** Set if the editor cannot represent the stored value. */
  readonly warning?: string;
}

const bytesWarning =
  'The stored value is bytes, which this editor cannot show. Writing replaces it.';
const lineEndingWarning =
  'The stored value has CR or CRLF line endings. Writing changes them to LF.';

/** The editor's initial text and kind, taken from the last read of `key`. */
export function draftOf(outcome: Outcome | undefined, key: string | undefined): Draft {
  const none = { value: '', kind: 'text' } as const;
  if (outcome === undefined || outcome.request.key !== key || isError(outcome.result)) return none;
  const { value = '', jsonText, rawValue } = outcome.result;
  if (rawValue !== undefined) return { ...none, warning: bytesWarning };
  const draft: Draft = { value: jsonText ?? value, kind: jsonText === undefined ? 'text' : 'json' };
  return draft.value.includes('\r') ? { ...draft, warning: lineEndingWarning } : draft;
}

/** Matches the `(name=value, ...)` details at the end of an error message. */
const detailsPattern = / \((\w+=.*)\)$/s;

/** An error message without its details. */
export const withoutDetails = (message: string) => message.replace(detailsPattern, '');

/** An error message with its details rewritten as a readable list. */
export const withReadableDetails = (message: string) =>
  message.replace(detailsPattern, (_, text: string) => {
    const parts = text.replace('replicas=', '').split(/,? (?=\S+=)/);
    return `: ${parts.join(', ').replaceAll('=', ' ')}`;
  });

export const isError = (result: KeyResponse | KeyError): result is KeyError => 'message' in result;

/** Summarizes the outcome of a request in one line. */
export function outcomeLabel(
  { request: { verb }, result }: Outcome,
  ago: (time: string) => string,
): string {
  const done = verb === 'delete' ? 'deleted' : 'written';
  if (isError(result)) {
    if (verb === 'read') return 'Read failed';
    if (result.isConflict) return 'The key changed after you read it';
    return result.mayHaveApplied ? `It may have been ${done}: read it again` : `Not ${done}`;
  }
  if (result.explanation?.superseded) {
    return 'Superseded by a newer concurrent write';
  }
  if (verb === 'read') return describeRead(result, ago);
  return verb === 'delete' ? 'Deleted' : 'Written';
}

function describeRead(
  { found, version = '', writeTime, expireTime }: KeyResponse,
  ago: (time: string) => string,
): string {
  if (found) return writeTime === undefined ? 'Found' : `Written ${ago(writeTime)} ago`;
  if (expireTime !== undefined) return `Expired ${ago(expireTime)} ago`;
  if (version === '') return 'Never written';
  // After tombstone GC, the version is the token's GC threshold rather than a deletion time.
  if (version.endsWith('!') || writeTime === undefined) return 'Not found';
  return `Deleted ${ago(writeTime)} ago`;
}

/** A short label for one replica's response. */
export function replicaLabel(
  { state, hinted, version = '' }: ReplicaReport,
  { request, result }: Outcome,
): string {
  if (hinted) return state === 'STATE_DOWN' ? 'down, hinted' : 'hinted';
  // The coordinator sends a write to every replica, even if it does not wait for all of them.
  if (state === 'STATE_PENDING' && request.verb !== 'read') return 'in flight';
  if (state !== 'STATE_ANSWERED') return stateLabels[state] ?? 'unknown';
  if (request.verb !== 'read') return 'acknowledged';
  if (version === '') return 'has no record';
  const newest = isError(result) ? '' : result.version;
  return version === newest ? 'has this version' : 'has an older version';
}

const stateLabels: Readonly<Record<string, string>> = {
  STATE_PENDING: 'not needed',
  STATE_NOT_ASKED: 'not contacted',
  STATE_TIMED_OUT: 'timed out',
  STATE_DOWN: 'down',
  STATE_FAILED: 'refused',
};
