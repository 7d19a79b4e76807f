/**
 * Writes and deletes a key on condition that it still has the state that the user has seen. A key that
 * the user has not read can only be created.
 *
 * A change of an existing value first reads the key again. A version alone is not enough: an expired
 * value keeps its version, and only a read gives the exact expiry time to keep.
 */
import { isLinearizable } from '../src/model/consistency-level.ts';
import { type Draft, keepTtl, problemOf, storedTextOf } from './draft.ts';
import {
  deleteKey,
  isError,
  isSameValue,
  type KeyError,
  type KeyRequest,
  type KeyResponse,
  type KeyResult,
  putKey,
  readKey,
  refused,
} from './key-call.ts';

const weakLevel =
  'The dashboard changes a key only with compare-and-set, which needs QUORUM or ALL. For other levels, use the quorate command.';

/**
 * Stores a draft. Never rejects.
 *
 * @param seen the state of the key that the user has seen, if any.
 * @returns the key's new state, or an error.
 */
export async function writeSeen(
  request: KeyRequest,
  seen: KeyResponse | undefined,
  draft: Draft,
): Promise<KeyResult> {
  const problem = isLinearizable(request.level) ? problemOf(draft) : weakLevel;
  if (problem !== undefined) return refused(problem);
  const current = seen?.found ? await readKey(request) : {};
  if (isError(current)) return refused(current.message);
  if (!isSameValue(seen, current)) return conflict(request, seen, current);
  const { ttl, kind } = draft;
  const { version: ifVersion, expireTime, clockOffsetMs = 0 } = current;
  const kept = ttl === keepTtl && expireTime !== undefined ? { expireTime } : {};
  const hasNewTtl = ttl !== keepTtl && ttl !== '';
  const content = { value: storedTextOf(draft), valueIsJson: kind === 'json' };
  const result = await putKey(request, {
    ...content,
    ifVersion,
    expiry: hasNewTtl ? { ttl } : kept,
  });
  if (isError(result)) return result;
  if (!result.applied) return unmetCondition(request, seen);
  // An estimate is enough for display, because the next write reads the exact time.
  const expiry = hasNewTtl
    ? { expireTime: new Date(Date.now() + clockOffsetMs + Number.parseFloat(ttl) * 1_000).toJSON() }
    : kept;
  return { ...result, ...content, ...expiry, found: true, clockOffsetMs };
}

/** Deletes the value that the user has seen. Never rejects. */
export async function deleteSeen(
  request: KeyRequest,
  seen: KeyResponse | undefined,
): Promise<KeyResult> {
  if (!isLinearizable(request.level)) return refused(weakLevel);
  const current = await readKey(request);
  if (isError(current)) return refused(current.message);
  if (!current.found && seen?.found)
    return { ...refused('This request changed nothing.'), conflict: 'gone', current };
  if (!current.found) {
    return {
      ...refused('Nothing was deleted. Give a whole key, not a prefix.'),
      conflict: 'absent',
      current,
    };
  }
  if (!isSameValue(seen, current)) return conflict(request, seen, current);
  const result = await deleteKey(request, current.version ?? '');
  return isError(result) || result.applied ? result : unmetCondition(request, seen);
}

function conflict(
  { verb }: KeyRequest,
  seen: KeyResponse | undefined,
  current: KeyResult,
): KeyError {
  const message =
    verb === 'write'
      ? 'Your draft is kept. To store it over the current state, choose "Read it", then write again.'
      : 'To delete the current value, choose "Read it", then delete again.';
  return {
    ...refused(message),
    conflict: seen === undefined ? 'unread' : 'changed',
    ...(!isError(current) && { current }),
  };
}

/** A browser silently resends a request whose connection closed, so a change can conflict with itself. */
async function unmetCondition(
  request: KeyRequest,
  seen: KeyResponse | undefined,
): Promise<KeyError> {
  // The response has the current value too, but reformatted.
  const error = conflict(request, seen, await readKey(request));
  const message = `${error.message} If this is your own change, the browser sent it twice.`;
  return { ...error, message, mayHaveApplied: true };
}
