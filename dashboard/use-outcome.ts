import { useRef, useState } from 'preact/hooks';
import {
  isError,
  type KeyError,
  type KeyRequest,
  type KeyResponse,
  type KeyResult,
  type Outcome,
  readKey,
  type Verb,
} from './key-call.ts';
import { absent, useChanges } from './use-keys.ts';

/** The selected key, which the ring marks at its token. */
export interface FoundKey {
  readonly name: string;
  readonly token: number;
}

interface Outcomes {
  /** The outcome to display. */
  readonly outcome?: Outcome;
  /**
   * The last successful request of the user for the displayed key, on which changes are conditional.
   * Live updates and conflicts do not replace it, because the user may not have noticed them.
   */
  readonly seen?: Outcome | undefined;
}

/** Holds the outcome of the latest key request. A watch keeps a displayed read up to date. */
export function useOutcome(onFound: (found: FoundKey | undefined) => void) {
  const [{ outcome, seen }, setOutcomes] = useState<Outcomes>({});
  const [pending, setPending] = useState<Verb>();
  const latest = useRef<KeyRequest>(undefined);
  const call = async (request: KeyRequest, send: (request: KeyRequest) => Promise<KeyResult>) => {
    latest.current = request;
    setPending(request.verb);
    const result = await send(request);
    // Discard a superseded read, but always report the outcome of a write.
    if (latest.current !== request && request.verb === 'read') return;
    setPending(undefined);
    setOutcomes((last) => withOutcome(last, { request, result }));
    const token = isError(result) ? undefined : result.explanation?.token;
    onFound(token === undefined ? undefined : { name: request.key, token });
  };
  const read = outcome?.request.verb === 'read' ? outcome : undefined;
  const refresh = async ({ request }: Outcome) => {
    const next = { request, result: await readKey(request), isUpdate: true };
    setOutcomes((last) => (last.outcome?.request === request ? withOutcome(last, next) : last));
  };
  useChanges(read?.request.key, (change) => {
    if (read === undefined) return;
    const isStillAbsent = change === absent && !isError(read.result) && !read.result.found;
    if (!isStillAbsent && stateOf(change) !== stateOf(read.result)) void refresh(read);
  });
  /** The state of a key that the user has seen, if any. */
  const seenOf = (key: string): KeyResponse | undefined =>
    seen?.request.key === key && !isError(seen.result) ? seen.result : undefined;
  /** Counts the displayed live update as seen. */
  const catchUp = () =>
    setOutcomes((last) =>
      last.outcome && !isError(last.outcome.result) ? { ...last, seen: last.outcome } : last,
    );
  return { outcome, pending, seenOf, call, catchUp };
}

function withOutcome(last: Outcomes, outcome: Outcome): Outcomes {
  const seen = last.seen?.request.key === outcome.request.key ? last.seen : undefined;
  if (isError(outcome.result)) return { outcome, seen };
  return { outcome, seen: outcome.isUpdate ? (seen ?? outcome) : outcome };
}

/** Identifies a key's state. It includes `found` because an expired value keeps its version. */
export function stateOf(result: Pick<KeyResponse, 'version' | 'found'> | KeyError): string {
  return 'message' in result ? '' : `${result.version} ${result.found ?? false}`;
}
