import { useEffect, useRef, useState } from 'preact/hooks';
import {
  isError,
  type KeyRequest,
  type KeyResponse,
  type KeyResult,
  type Outcome,
  readKey,
  shownState,
  stateOf,
  type Verb,
} from './key-call.ts';
import { type Change, useLatestChange } from './use-latest-change.ts';
import { usePoll } from './use-poll.ts';

/** The selected key, which the ring marks at its token. */
export interface FoundKey {
  readonly name: string;
  readonly token: number;
}

/** The state of a key that the user has read or written. Live updates and conflicts are not accepted. */
export interface Accepted {
  readonly key: string;
  readonly state: KeyResponse;
}

interface Outcomes {
  /** The outcome to display. */
  readonly outcome?: Outcome;
  /** The user's last successful request for the displayed key. */
  readonly accepted?: Accepted | undefined;
}

/**
 * Holds the outcome of the user's latest key request, and keeps the state that it shows up to date.
 *
 * @param conditions describes what a result depends on besides the key, such as the user's permissions.
 * The key is read again when it changes.
 */
export function useOutcome(conditions: string, onFound: (found: FoundKey | undefined) => void) {
  const [{ outcome, accepted }, setOutcomes] = useState<Outcomes>({});
  const [pending, setPending] = useState<Verb>();
  /** Numbers the requests, so that a slow response never replaces that of a later request. */
  const order = useRef({ sent: 0, called: 0, shown: 0 }).current;

  /** Sends a request of the user. Resolves to the accepted state if it succeeds. */
  const call = async (request: KeyRequest, send = readKey): Promise<Accepted | undefined> => {
    const number = ++order.sent;
    order.called = number;
    setPending(request.verb);
    const result = await send(request);
    if (order.called !== number) return undefined;
    // Updates that were sent during this request are for the previous outcome.
    order.shown = order.sent;
    setPending(undefined);
    const next = isError(result) ? undefined : { key: request.key, state: result };
    setOutcomes((last) => ({
      outcome: { request, result, timeMs: Date.now() },
      accepted: next ?? stillAccepted(last, request, result),
    }));
    const token = next?.state.explanation?.token;
    onFound(token === undefined ? undefined : { name: request.key, token });
    return next;
  };

  const shownConditions = useRef(conditions);
  const update = async ({ request }: Outcome) => {
    const number = ++order.sent;
    const result = await readKey(request);
    if (number <= order.shown) return;
    order.shown = number;
    if (!isError(result) || isDenied(result)) shownConditions.current = conditions;
    setOutcomes((last) =>
      last.outcome?.request.key === request.key
        ? { outcome: updated(last.outcome, result), accepted: stillAccepted(last, request, result) }
        : last,
    );
  };
  const change = useLatestChange(outcome?.request.key, conditions);
  const needsUpdate = (shown: Outcome) =>
    isOutdated(shown, change) || shownConditions.current !== conditions;
  useEffect(() => {
    if (outcome === undefined || pending !== undefined) return;
    if (needsUpdate(outcome)) void update(outcome);
  }, [change, conditions, pending]);
  // An update can fail, so each poll repeats it while the outcome is still out of date.
  const retry = useRef<() => Promise<void>>(null);
  retry.current = async () => {
    if (outcome === undefined || pending !== undefined || isDenied(outcome.result)) return;
    if (needsUpdate(outcome)) await update(outcome);
  };
  usePoll(async () => retry.current?.(), []);
  return { outcome, accepted, pending, call };
}

const isDenied = (result: KeyResult): boolean => isError(result) && result.isReadDenied === true;

/** Whether the watch reports another state than the outcome shows. */
function isOutdated(outcome: Outcome, change: Change | undefined): boolean {
  const shown = shownState(outcome);
  if (change === undefined) return false;
  // A refused change shows no state that could be out of date.
  if (shown === undefined) return outcome.request.verb === 'read';
  const isStillAbsent = change.version === undefined && !shown.found;
  return !isStillAbsent && stateOf(change) !== stateOf(shown);
}

/** The accepted state stays until another key is displayed, or the user may no longer read it. */
function stillAccepted({ accepted }: Outcomes, { key }: KeyRequest, result: KeyResult) {
  return accepted?.key === key && !isDenied(result) ? accepted : undefined;
}

/** An outcome after a read that the user did not ask for. */
function updated(outcome: Outcome, read: KeyResult): Outcome {
  const { request, result } = outcome;
  const current = isError(read) ? undefined : read;
  if (request.verb !== 'read') {
    // The user must still learn that a change failed, or that it succeeded.
    if (isError(read) && !isDenied(read)) return outcome;
    if (isError(result)) return { ...outcome, result: { ...result, current } };
    if (stateOf(current) === stateOf(result)) return outcome;
  }
  const isUpdate = stateOf(current) !== stateOf(shownState(outcome));
  return { request: { ...request, verb: 'read' }, result: read, timeMs: Date.now(), isUpdate };
}
