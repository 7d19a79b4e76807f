import type { ConsistencyLevel } from '../src/model/consistency-level.ts';

/**
 * Calls for one key, in the JSON of the contract, and what became of them in words. A write whose
 * outcome is uncertain is never shown as failed: it may appear later.
 */
export interface KeyRequest {
  readonly verb: Verb;
  readonly key: string;
  readonly level: ConsistencyLevel;
  /** What to write, and what the text stands for. */
  readonly value: string;
  readonly kind: ValueKind;
  /** For how long the value is there; empty for ever. */
  readonly ttl: string;
  /** Makes a write a compare-and-set. */
  readonly condition?: { readonly ifVersion: string } | { readonly ifAbsent: true };
}

export type Verb = 'read' | 'write' | 'delete';
export type ValueKind = 'text' | 'json';

/** The answer of Get, Put or Delete, as protobuf writes it in JSON: what is zero or empty is left out. */
export interface KeyAnswer {
  readonly found?: boolean;
  readonly value?: string;
  readonly rawValue?: string;
  readonly json?: unknown;
  /** The JSON as it was written, laid out for people where that changes nothing. */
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
  readonly result: KeyAnswer | KeyError;
  /** Whether the key has changed under the eyes of whoever looks. */
  readonly isNews?: boolean;
}

const methods = { read: 'Get', write: 'Put', delete: 'Delete' } as const;

const conflict: KeyError = {
  message: 'The key changed after you read it. Your draft is kept: read the key, then write again.',
  mayHaveApplied: false,
  isConflict: true,
};

/** Makes the call; never fails. */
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
    return { request, result: await resultOf(request) };
  } catch {
    const message = 'The node went away before it answered.';
    return { request, result: { message, mayHaveApplied: verb !== 'read' } };
  }
}

async function resultOf(request: KeyRequest): Promise<KeyAnswer | KeyError> {
  const { verb, key, level, value, kind, ttl, condition } = request;
  const isJson = verb === 'write' && kind === 'json';
  if (isJson && !isExact(value)) return putAsItIs(request);
  const form = isJson ? { json: JSON.parse(value) as unknown } : { value };
  const written = verb === 'write' ? { ...form, ...condition, ...(ttl !== '' && { ttl }) } : {};
  const response = await fetch(`./quorate.v1.KeyValueService/${methods[verb]}`, {
    method: 'POST',
    headers: jsonType,
    body: JSON.stringify({ ...formOf(key), consistency: level, explain: true, ...written }),
  });
  const result = (await response.json()) as KeyAnswer | KeyError;
  if (isError(result)) return result;
  if (verb === 'write' && condition && !result.applied) return conflict;
  const { json, ...rest } = { ...result, clockOffsetMs: clockOffsetOf(response) };
  if (json === undefined) return rest;
  const stored = await fetch(`${urlOf(key)}&consistency=${level}`);
  return { ...rest, jsonText: layOut(stored.ok ? await stored.text() : JSON.stringify(json)) };
}

/**
 * The contract has numbers in JSON as doubles, which would round long ones. Under its path a value is
 * stored as it is, but nobody explains what the replicas said.
 */
async function putAsItIs({
  key,
  level,
  value,
  ttl,
  condition,
}: KeyRequest): Promise<KeyAnswer | KeyError> {
  const query = new URLSearchParams({ consistency: level, ...(ttl !== '' && { ttl }) });
  const precondition =
    condition &&
    ('ifVersion' in condition
      ? { 'if-match': `"${condition.ifVersion}"` }
      : { 'if-none-match': '*' });
  const put = { method: 'PUT', headers: { ...jsonType, ...precondition }, body: value };
  const response = await fetch(`${urlOf(key)}&${query}`, put);
  if (response.ok) return { version: response.headers.get('etag')?.split('"')[1] ?? '' };
  return response.status === 412 ? conflict : ((await response.json()) as KeyError);
}

/** The Date header has whole seconds, so a small offset is only noise. */
function clockOffsetOf({ headers }: Response): number {
  const offsetMs = Date.parse(headers.get('date') ?? '') - Date.now();
  return Math.abs(offsetMs) > 2_000 ? offsetMs : 0;
}

const jsonType = { 'content-type': 'application/json' };

/** Whether JSON says the same when it has been read and written again. */
function isExact(text: string): boolean {
  const dense = text.replace(/("(?:[^"\\]|\\.)*")|\s+/g, '$1');
  return dense === JSON.stringify(JSON.parse(text));
}

const layOut = (json: string) =>
  isExact(json) ? JSON.stringify(JSON.parse(json), undefined, 2) : json;

/** The bytes of a key that is typed as `hex:00ff`, here and on the command line. */
function digitsOf(key: string): string | undefined {
  return /^hex:((?:[0-9a-f]{2})+)$/i.exec(key)?.[1];
}

function formOf(key: string): { readonly textKey: string } | { readonly rawKey: string } {
  const digits = digitsOf(key);
  if (digits === undefined) return { textKey: key };
  const bytes = digits.match(/../g)?.map((pair) => Number.parseInt(pair, 16)) ?? [];
  return { rawKey: btoa(String.fromCharCode(...bytes)) };
}

/** Puts the key in the query, because browsers and proxies rewrite `..` and `//` in paths. */
function urlOf(key: string): string {
  const bytes = [...new TextEncoder().encode(key)];
  const digits = digitsOf(key) ?? bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('');
  return `./v1/keys/?key=hex:${digits}`;
}

/** What was read, as a text to change and write back in the same kind. */
export function draftOf(outcome: Outcome | undefined, key: string | undefined) {
  const none = { value: '', kind: 'text' } as const;
  if (outcome === undefined || outcome.request.key !== key || isError(outcome.result)) return none;
  const { value = '', jsonText } = outcome.result;
  if (jsonText === undefined) return { value, kind: 'text' } as const;
  return { value: jsonText, kind: 'json' } as const;
}

/** An error has its figures in brackets, as logs want them. */
const figures = / \((\w+=.*)\)$/s;

/** What went wrong, in a few words. */
export const briefly = (message: string) => message.replace(figures, '');

/** The same, with who did what. */
export const inFull = (message: string) =>
  message.replace(figures, (_, text: string) => {
    const parts = text.replace('replicas=', '').split(/,? (?=\S+=)/);
    return `: ${parts.join(', ').replaceAll('=', ' ')}`;
  });

export const isError = (result: KeyAnswer | KeyError): result is KeyError => 'message' in result;

/** What became of a call, as one sentence. */
export function outcomeSentence(
  { request: { verb }, result }: Outcome,
  ago: (time: string) => string,
): string {
  const done = verb === 'delete' ? 'deleted' : 'written';
  if (isError(result)) {
    if (verb === 'read') return 'Not read';
    return result.mayHaveApplied ? `It may have been ${done}: read it again` : `Not ${done}`;
  }
  if (result.explanation?.superseded) {
    return 'Something newer was written at the same moment, and stays';
  }
  if (verb === 'read') return findingSentence(result, ago);
  return verb === 'delete' ? 'Deleted' : 'Written';
}

function findingSentence(
  { found, version = '', writeTime, expireTime }: KeyAnswer,
  ago: (time: string) => string,
): string {
  if (found) return writeTime === undefined ? 'Found' : `Written ${ago(writeTime)} ago`;
  if (expireTime !== undefined) return `Expired ${ago(expireTime)} ago`;
  if (version === '') return 'Never written';
  // The version of what is forgotten is the floor of its token.
  if (version.endsWith('!') || writeTime === undefined) return 'Not there';
  return `Deleted ${ago(writeTime)} ago`;
}

/** What one replica said, in a few words. */
export function replicaSentence(
  { state, hinted, version = '' }: ReplicaReport,
  { request, result }: Outcome,
): string {
  if (hinted) return state === 'STATE_DOWN' ? 'down, gets it later' : 'gets it later';
  // A write goes to all of them, whether or not somebody waits for their word.
  if (state === 'STATE_PENDING' && request.verb !== 'read') return 'about to have it';
  if (state !== 'STATE_ANSWERED') return stateWords[state] ?? 'unknown';
  if (request.verb !== 'read') return 'has it';
  if (version === '') return 'has nothing';
  const newest = isError(result) ? '' : result.version;
  return version === newest ? 'has this version' : 'has an older version';
}

const stateWords: Readonly<Record<string, string>> = {
  STATE_PENDING: 'not needed',
  STATE_NOT_ASKED: 'not asked',
  STATE_TIMED_OUT: 'no answer in time',
  STATE_DOWN: 'down',
  STATE_FAILED: 'refused',
};
