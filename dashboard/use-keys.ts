import { useEffect, useRef, useState } from 'preact/hooks';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import { briefly, type KeyAnswer } from './key-call.ts';

/** The keys that begin with what was typed, asked for anew every few seconds while somebody looks. */
export interface ListedKeys {
  /** As on the command line: text, or `hex:` and digits. `undefined` before the first answer. */
  readonly keys: readonly string[] | undefined;
  readonly hasMore: boolean;
  /** Why the node could not list them. */
  readonly problem?: string | undefined;
}

/** A page of keys, or an error. */
interface ListAnswer {
  readonly keys?: readonly string[];
  readonly next?: string;
  readonly message?: string;
}

const everyMs = 5_000;
/** Whoever types asks once, not for each letter. */
const typingMs = 150;
/** Nobody can read a value that changes more often. */
const changesMs = 200;
/** How soon to look at a key again that the node could not watch. */
const watchAgainMs = 3_000;

interface WantedKeys {
  readonly prefix: string;
  readonly level: ConsistencyLevel;
  readonly limit: number;
}

/** @param written what was written last: a new key is there at once. */
export function useKeys({ prefix, level, limit }: WantedKeys, written: unknown): ListedKeys {
  const [listed, setListed] = useState<ListedKeys>({ keys: undefined, hasMore: false });
  useEffect(() => {
    const ending = new AbortController();
    let timer: ReturnType<typeof setTimeout>;
    const ask = async () => {
      if (!document.hidden) await list();
      // One after the other: a browser has six connections to a host, and the page needs the others.
      if (!ending.signal.aborted) timer = setTimeout(ask, everyMs);
    };
    const list = async () => {
      const query = new URLSearchParams({ prefix, consistency: level, limit: String(limit) });
      try {
        const response = await fetch(`./v1/keys?${query}`, { signal: ending.signal });
        const { keys = [], next, message } = (await response.json()) as ListAnswer;
        setListed({ keys, hasMore: next !== undefined, problem: message && briefly(message) });
      } catch {
        // The page says it if the node is silent.
      }
    };
    timer = setTimeout(ask, typingMs);
    return () => {
      ending.abort();
      clearTimeout(timer);
    };
  }, [prefix, level, limit, written]);
  return listed;
}

/** A change in a `WatchResponse`, as the contract has it in JSON. */
type Change = Pick<KeyAnswer, 'version' | 'found'>;

/**
 * Tells how a key is, and then each of its changes, while somebody looks: a hidden page gives its connection back, since a
 * browser has only six to a host.
 */
export function useChanges(key: string | undefined, onChange: (change: Change) => void): void {
  const latest = useRef(onChange);
  latest.current = onChange;
  useEffect(() => {
    if (key === undefined) return;
    let changes: EventSource | undefined;
    let telling: ReturnType<typeof setTimeout> | undefined;
    let waiting: ReturnType<typeof setTimeout> | undefined;
    let last: Change = {};
    const tell = () => {
      telling = undefined;
      latest.current(last);
    };
    const look = () => {
      changes?.close();
      changes = undefined;
      if (document.hidden) return;
      changes = new EventSource(`./v1/watch?${new URLSearchParams({ key, current: 'true' })}`);
      changes.onmessage = ({ data }) => {
        const { changes: [change] = [] } = JSON.parse(data) as { changes?: readonly Change[] };
        if (change === undefined) return;
        last = change;
        telling ??= setTimeout(tell, changesMs);
      };
      // After an error, such as that of a node that starts, a browser does not connect again.
      changes.onerror = () => {
        if (changes?.readyState === EventSource.CLOSED) waiting = setTimeout(look, watchAgainMs);
      };
    };
    look();
    document.addEventListener('visibilitychange', look);
    return () => {
      document.removeEventListener('visibilitychange', look);
      changes?.close();
      clearTimeout(telling);
      clearTimeout(waiting);
    };
  }, [key]);
}
