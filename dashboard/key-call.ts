/**
 * Sends single-key requests to the JSON API. A write with an unknown outcome is never reported as
 * failed, because it may still take effect.
 */
import { encodeText } from '../src/base/bytes.ts';
import { formatHexKey } from '../src/config/key-spelling.ts';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import { retryWhileClockSettles } from './retry-while-clock-settles.ts';
import { fetchFromNode } from './session.ts';

export type Verb = 'read' | 'write' | 'delete';

export interface KeyRequest {
  readonly verb: Verb;
  /** Text or `hex:00ff`, as on the command line. */
  readonly key: string;
  readonly level: ConsistencyLevel;
}

/** A Get, Put or Delete response in protobuf's JSON mapping, which omits default values. */
export interface KeyResponse {
  readonly found?: boolean;
  /** Text, or the stored text of a JSON value. */
  readonly value?: string;
  readonly valueIsJson?: boolean;
  readonly rawValue?: string;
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
  /** The node's error code. */
  readonly reason?: string;
  /** Why the key's state prevented a write or delete. */
  readonly conflict?: 'changed' | 'unread' | 'absent' | 'gone';
  /** The key's state after a failed change, if it is known. */
  readonly current?: KeyResponse | undefined;
  /** Whether the user may not read the key. */
  readonly isReadDenied?: boolean;
}

export type KeyResult = KeyResponse | KeyError;

export interface Outcome {
  readonly request: KeyRequest;
  readonly result: KeyResult;
  /** When the result arrived, by the browser's clock. */
  readonly timeMs: number;
  /** Whether the result is a change that the page noticed by itself. */
  readonly isUpdate?: boolean;
}

/** The fields of a conditional Put. */
export interface KeyWrite {
  readonly value: string;
  readonly valueIsJson: boolean;
  /** The version to replace; `undefined` to create the key. */
  readonly ifVersion: string | undefined;
  /** Empty for a value that never expires. */
  readonly expiry: { readonly ttl?: string; readonly expireTime?: string };
}

export const isError = (result: KeyResult): result is KeyError => 'message' in result;

/** The state of the key that an outcome displays, if any. */
export const shownState = ({ result }: Outcome): KeyResponse | undefined =>
  isError(result) ? result.current : result;

/** Identifies a key's state. It includes `found` because an expired value keeps its version. */
export const stateOf = (state: Pick<KeyResponse, 'version' | 'found'> | undefined): string =>
  state === undefined ? '' : `${state.version} ${state.found ?? false}`;

/** Whether two states are the same version of a value, or both have no value. */
export const isSameValue = (seen: KeyResponse | undefined, current: KeyResponse): boolean =>
  current.found ? stateOf(seen) === stateOf(current) : !seen?.found;

/** The error of a request that the page does not send. */
export const refused = (message: string): KeyError => ({ message, mayHaveApplied: false });

/** Reads a key. Like the other calls, it never rejects. */
export function readKey({ key, level }: KeyRequest): Promise<KeyResult> {
  return retryWhileClockSettles(
    () => callMethod({ verb: 'read', key, level }, { jsonAsText: true }),
    (result) => isError(result) && result.reason === 'CLOCK_SKEW',
  );
}

/** Deletes a key if it has the given version. */
export function deleteKey(request: KeyRequest, ifVersion: string): Promise<KeyResult> {
  return callMethod(request, { ifVersion });
}

/** Stores exactly the given text if the condition holds. */
export function putKey(request: KeyRequest, write: KeyWrite): Promise<KeyResult> {
  const { value, valueIsJson, ifVersion, expiry } = write;
  const form = valueIsJson ? { jsonText: value } : { value };
  const condition = ifVersion === undefined ? { ifAbsent: true } : { ifVersion };
  return callMethod(request, { ...form, ...condition, ...expiry });
}

const methods = { read: 'Get', write: 'Put', delete: 'Delete' } as const;
const jsonType = { 'content-type': 'application/json' };

function callMethod(request: KeyRequest, fields: object): Promise<KeyResult> {
  const { verb, key, level } = request;
  return send(request, async () => {
    const response = await fetchFromNode(`./quorate.v1.KeyValueService/${methods[verb]}`, {
      method: 'POST',
      headers: jsonType,
      body: JSON.stringify({ ...keyField(key), consistency: level, explain: true, ...fields }),
    });
    if (!response.ok) return errorOf(response, verb);
    return { ...((await response.json()) as KeyResponse), clockOffsetMs: clockOffsetOf(response) };
  });
}

async function send({ verb, key }: KeyRequest, call: () => Promise<KeyResult>): Promise<KeyResult> {
  if (key.startsWith('hex:') && digitsOf(key) === undefined) {
    return refused(`Write pairs of 0-9 a-f after hex:. The text itself is ${formatHexKey(key)}.`);
  }
  try {
    return await call();
  } catch {
    const message = 'The connection was lost before the node responded.';
    return { message, mayHaveApplied: verb !== 'read' };
  }
}

/**
 * A browser silently resends a request whose connection closed, and a proxy's error may follow a write that
 * the node has applied. Only an error that the first copy would also have met proves that nothing changed.
 */
async function errorOf(response: Response, verb: Verb): Promise<KeyError> {
  const body = (await response.json()) as Partial<KeyError>;
  const isRejected = /^(INVALID_|LEVEL_UNREACHABLE|PERMISSION_DENIED|UNAUTHENTICATED)/.test(
    body.reason ?? '',
  );
  const { message = `HTTP status ${response.status}` } = body;
  const isReadDenied = verb === 'read' && body.reason === 'PERMISSION_DENIED';
  return { ...body, message, isReadDenied, mayHaveApplied: verb !== 'read' && !isRejected };
}

/** How far the node's clock is ahead. The Date header has whole seconds, so a small offset is noise. */
export function clockOffsetOf({ headers }: Response): number {
  const offsetMs = Date.parse(headers.get('date') ?? '') - Date.now();
  return Math.abs(offsetMs) > 2_000 ? offsetMs : 0;
}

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
