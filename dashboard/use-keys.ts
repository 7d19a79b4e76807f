import { useEffect, useRef, useState } from 'preact/hooks';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import type { KeyResponse } from './key-call.ts';
import { withoutDetails } from './outcome-label.ts';
import { retryWhileClockSettles } from './retry-while-clock-settles.ts';
import { usePoll } from './use-poll.ts';

/** The latest result of listing a prefix. */
export interface ListedKeys {
  /** Text or `hex:` keys, as on the command line. `undefined` before the first response. */
  readonly keys: readonly string[] | undefined;
  readonly hasMore: boolean;
  /** The error message, if listing failed. */
  readonly problem?: string | undefined;
}

/** A page of keys, or an error. */
interface ListResponse {
  readonly keys?: readonly string[];
  readonly next?: string;
  readonly message?: string | undefined;
  readonly reason?: string;
}

/** Throttles live updates to a readable rate. */
const throttleMs = 200;
const reconnectDelayMs = 3_000;

interface KeyQuery {
  readonly prefix: string;
  readonly level: ConsistencyLevel;
  readonly limit: number;
  /** Whether the node that serves the page is not responding. */
  readonly isSilent: boolean;
}

/**
 * Lists the keys with a prefix every few seconds while the tab is visible.
 *
 * @param written the outcome of the last write; a change reloads the list without waiting for the
 * next poll.
 */
export function useKeys(query: KeyQuery, written: unknown): ListedKeys {
  const { prefix, level, limit, isSilent } = query;
  const [listed, setListed] = useState<ListedKeys>({ keys: undefined, hasMore: false });
  const list = async (signal: AbortSignal) => {
    const {
      keys = [],
      next,
      message,
    } = await retryWhileClockSettles(
      () => listKeys(query, signal),
      ({ reason }) => reason === 'CLOCK_SKEW',
    );
    setListed({ keys, hasMore: next !== undefined, problem: message && withoutDetails(message) });
  };
  const hasFailed = usePoll(list, [prefix, level, limit, written, isSilent]);
  return hasFailed || isSilent ? { ...listed, problem: 'the node is not responding' } : listed;
}

async function listKeys(
  { prefix, level, limit }: KeyQuery,
  signal: AbortSignal,
): Promise<ListResponse> {
  const query = new URLSearchParams({ prefix, consistency: level, limit: String(limit) });
  const response = await fetch(`./v1/keys?${query}`, { signal });
  const message = response.ok ? undefined : `HTTP status ${response.status}`;
  return { message, ...((await response.json()) as ListResponse) };
}

/** A change in a `WatchResponse`, in protobuf's JSON mapping. */
type Change = Pick<KeyResponse, 'version' | 'found'>;

interface WatchResponse {
  readonly changes?: readonly Change[];
  readonly isCurrent?: boolean;
  readonly restart?: boolean;
}

/** Reported for a key that a watch's snapshot omits. */
export const absent: Change = { found: false };

/**
 * Watches a key and reports its current state, then its changes. A hidden tab closes the stream,
 * because a browser allows only six connections per host.
 */
export function useChanges(key: string | undefined, onChange: (change: Change) => void): void {
  const latest = useRef(onChange);
  latest.current = onChange;
  useEffect(() => {
    if (key === undefined) return;
    let changes: EventSource | undefined;
    let throttleTimer: ReturnType<typeof setTimeout> | undefined;
    let reconnectTimer: ReturnType<typeof setTimeout> | undefined;
    let last = absent;
    const notify = () => {
      throttleTimer = undefined;
      latest.current(last);
    };
    const reconnect = () => {
      changes?.close();
      changes = undefined;
      if (document.hidden) return;
      last = absent;
      changes = new EventSource(`./v1/watch?${new URLSearchParams({ key, current: 'true' })}`);
      changes.onmessage = ({ data }) => {
        const { changes: [change] = [], isCurrent, restart } = JSON.parse(data) as WatchResponse;
        if (restart) last = absent;
        if (change === undefined && !isCurrent) return;
        last = change ?? last;
        throttleTimer ??= setTimeout(notify, throttleMs);
      };
      // EventSource does not reconnect after an HTTP error, such as one from a starting node.
      changes.onerror = () => {
        if (changes?.readyState === EventSource.CLOSED)
          reconnectTimer = setTimeout(reconnect, reconnectDelayMs);
      };
    };
    reconnect();
    document.addEventListener('visibilitychange', reconnect);
    return () => {
      document.removeEventListener('visibilitychange', reconnect);
      changes?.close();
      clearTimeout(throttleTimer);
      clearTimeout(reconnectTimer);
    };
  }, [key]);
}
