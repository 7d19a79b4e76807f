/** Describes the outcomes of key requests. */
import { isError, type KeyResponse, type Outcome, type ReplicaReport } from './key-call.ts';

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

const conflictLabels = {
  absent: 'No such key',
  gone: 'The key is already gone',
  changed: 'The key changed after you read it',
  unread: 'The key has a value that you have not read',
} as const;

/** Summarizes the outcome of a request in one line. */
export function outcomeLabel(
  { request: { verb }, result }: Pick<Outcome, 'request' | 'result'>,
  ago: (time: string) => string,
): string {
  const done = verb === 'delete' ? 'deleted' : 'written';
  if (isError(result)) {
    if (verb === 'read') return 'Read failed';
    if (result.conflict !== undefined) return conflictLabels[result.conflict];
    return result.mayHaveApplied ? `It may have been ${done}: read it again` : `Not ${done}`;
  }
  if (verb === 'read') return describeRead(result, ago);
  return verb === 'delete' ? 'Deleted' : 'Written';
}

/** Summarizes the state of a key that was read. */
export function describeRead(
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
  { request, result }: Pick<Outcome, 'request' | 'result'>,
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
