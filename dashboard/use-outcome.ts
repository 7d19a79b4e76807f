import { useRef, useState } from 'preact/hooks';
import {
  callKey,
  isError,
  type KeyError,
  type KeyRequest,
  type KeyResponse,
  type Outcome,
} from './key-call.ts';
import { absent, useChanges } from './use-keys.ts';

/** The selected key, which the ring marks at its token. */
export interface FoundKey {
  readonly name: string;
  readonly token: number;
}

/** Holds the outcome of the latest key request. A watch keeps a displayed read up to date. */
export function useOutcome(onFound: (found: FoundKey | undefined) => void) {
  const [outcome, setOutcome] = useState<Outcome>();
  const [isCalling, setCalling] = useState(false);
  const latest = useRef<KeyRequest>(undefined);
  const call = async (request: KeyRequest) => {
    latest.current = request;
    setCalling(true);
    const next = await callKey(request);
    // Discard a superseded read, but always report the outcome of a write.
    if (latest.current !== request && request.verb === 'read') return;
    setCalling(false);
    setOutcome(next);
    const token = isError(next.result) ? undefined : next.result.explanation?.token;
    onFound(token === undefined ? undefined : { name: request.key, token });
  };
  const read = outcome?.request.verb === 'read' ? outcome : undefined;
  const refresh = async ({ request }: Outcome) => {
    const next = { ...(await callKey(request)), isUpdate: true };
    setOutcome((last) => (last?.request === request ? next : last));
  };
  useChanges(read?.request.key, (change) => {
    if (read === undefined) return;
    const isStillAbsent = change === absent && !isError(read.result) && !read.result.found;
    if (!isStillAbsent && stateOf(change) !== stateOf(read.result)) void refresh(read);
  });
  return { outcome, isCalling, call };
}

/** Identifies a key's state. It includes `found` because an expired value keeps its version. */
export function stateOf(result: Pick<KeyResponse, 'version' | 'found'> | KeyError): string {
  return 'message' in result ? '' : `${result.version} ${result.found ?? false}`;
}
