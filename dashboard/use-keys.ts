import { useState } from 'preact/hooks';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import { withoutDetails } from './outcome-label.ts';
import { retryWhileClockSettles } from './retry-while-clock-settles.ts';
import { fetchFromNode } from './session.ts';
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

/** The most keys that the node returns in one page. */
const pageKeysMax = 1_000;

interface KeyQuery {
  readonly prefix: string;
  readonly level: ConsistencyLevel;
  readonly limit: number;
  /** Whether the node that serves the page is not responding. */
  readonly isSilent: boolean;
  /** Identifies the user's permissions. */
  readonly access: string | undefined;
}

/**
 * Lists the keys with a prefix every few seconds while the tab is visible.
 *
 * @param written the outcome of the last write; a change reloads the list without waiting for the
 * next poll.
 */
export function useKeys(query: KeyQuery, written: unknown): ListedKeys {
  const { prefix, level, limit, isSilent, access } = query;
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
  const hasFailed = usePoll(list, [prefix, level, limit, written, isSilent, access]);
  return hasFailed || isSilent ? { ...listed, problem: 'the node is not responding' } : listed;
}

/** Lists up to `limit` keys, in as many pages as necessary. */
async function listKeys(
  { prefix, level, limit }: KeyQuery,
  signal: AbortSignal,
): Promise<ListResponse> {
  const query = new URLSearchParams({ prefix, consistency: level });
  const keys: string[] = [];
  for (;;) {
    query.set('limit', String(Math.min(limit - keys.length, pageKeysMax)));
    const response = await fetchFromNode(`./v1/keys?${query}`, { signal });
    const page = (await response.json()) as ListResponse;
    if (!response.ok) return { message: `HTTP status ${response.status}`, ...page };
    keys.push(...(page.keys ?? []));
    if (page.next === undefined || keys.length >= limit) return { ...page, keys };
    query.set('after', keys.at(-1) ?? '');
  }
}
