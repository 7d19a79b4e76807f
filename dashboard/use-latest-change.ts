import { useEffect, useState } from 'preact/hooks';
import type { KeyResponse } from './key-call.ts';
import { fetchFromNode } from './session.ts';

/** A change in a `WatchResponse`, in protobuf's JSON mapping. It is empty if a snapshot omits the key. */
export type Change = Pick<KeyResponse, 'version' | 'found'>;

interface WatchResponse {
  readonly changes?: readonly Change[];
  readonly isCurrent?: boolean;
  readonly restart?: boolean;
}

/** Throttles live updates to a readable rate. */
const throttleMs = 200;
const reconnectDelayMs = 3_000;

/**
 * Watches a key, and returns its latest state; `undefined` while that is unknown. A hidden tab closes the
 * stream, because a browser allows only six connections per host.
 *
 * @param conditions a watch that the node has denied starts again only when this changes.
 */
export function useLatestChange(key: string | undefined, conditions: string): Change | undefined {
  const [latest, setLatest] = useState<{ readonly key: string; readonly change: Change }>();
  useEffect(() => {
    if (key === undefined) return;
    let stream: AbortController | undefined;
    let throttleTimer: ReturnType<typeof setTimeout> | undefined;
    let reconnectTimer: ReturnType<typeof setTimeout> | undefined;
    let last: Change = {};
    const report = (change: Change) => {
      last = change;
      throttleTimer ??= setTimeout(() => {
        throttleTimer = undefined;
        setLatest({ key, change: last });
      }, throttleMs);
    };
    const close = () => {
      stream?.abort();
      clearTimeout(reconnectTimer);
    };
    const reconnect = async () => {
      close();
      if (document.hidden) return;
      stream = new AbortController();
      const { signal } = stream;
      const isRefused = await watch(key, signal, report).catch(() => false);
      if (!isRefused && !signal.aborted) reconnectTimer = setTimeout(reconnect, reconnectDelayMs);
    };
    void reconnect();
    document.addEventListener('visibilitychange', reconnect);
    return () => {
      document.removeEventListener('visibilitychange', reconnect);
      close();
      clearTimeout(throttleTimer);
      setLatest(undefined);
    };
  }, [key, conditions]);
  return latest?.key === key ? latest?.change : undefined;
}

/**
 * Reports a key's current state, then its changes. `EventSource` cannot send the tab's credentials.
 *
 * @returns whether the node refused the key or the user, so that a retry would fail too.
 */
async function watch(
  key: string,
  signal: AbortSignal,
  report: (change: Change) => void,
): Promise<boolean> {
  const query = new URLSearchParams({ key, current: 'true' });
  const { ok, status, body } = await fetchFromNode(`./v1/watch?${query}`, { signal });
  if (!ok || body === null) return [400, 401, 403].includes(status);
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let last: Change = {};
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines.filter((each) => each.startsWith('data:'))) {
      const { changes = [], isCurrent, restart } = JSON.parse(line.slice(5)) as WatchResponse;
      last = changes.at(-1) ?? (restart ? {} : last);
      if (changes.length > 0 || isCurrent) report(last);
    }
  }
  return false;
}
