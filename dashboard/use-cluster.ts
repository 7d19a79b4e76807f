import { useEffect, useState } from 'preact/hooks';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import type { ActivitySample } from '../src/server/api/metrics/activity-sample.ts';

/** The result of polling the node that serves the page. */
export interface PolledCluster {
  /** The latest response; `undefined` before the first one. */
  readonly state: DashboardState | undefined;
  readonly activity: readonly ActivitySample[];
  /** When polls started failing, in Unix milliseconds; `undefined` if the last poll succeeded. */
  readonly silentSinceMs: number | undefined;
  /** Whether the node has rejected the credentials. Polling then stops, because it audits each attempt. */
  readonly isSignedOut?: true;
}

const pollIntervalMs = 1_000;
const timeoutMs = 2_000;
/** Leaves time to fill in the browser's sign-in dialog. */
const signInTimeoutMs = 60_000;
const pointsMax = 15 * 60;

/**
 * Polls the cluster state and new activity samples every second while the tab is visible. A stream
 * would occupy one of the browser's six connections per host, and a seventh tab would never load.
 */
export function useCluster(): PolledCluster {
  const [cluster, setCluster] = useState<PolledCluster>({
    state: undefined,
    activity: [],
    silentSinceMs: undefined,
  });
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isPolling = false;
    let latestMs = 0;
    let wasUnreachable = false;
    const fetchState = stateFetcher();
    const poll = async () => {
      if (isPolling || document.hidden) return;
      isPolling = true;
      clearTimeout(timer);
      const polledAtMs = Date.now();
      try {
        const state = await fetchState(latestMs);
        if (state === undefined) {
          document.removeEventListener('visibilitychange', poll);
          setCluster({ state, activity: [], silentSinceMs: undefined, isSignedOut: true });
          return;
        }
        if (wasUnreachable) await reloadIfChanged();
        wasUnreachable = false;
        latestMs = state.activity.at(-1)?.timeMs ?? latestMs;
        const newFromMs = state.activity[0]?.timeMs ?? Number.POSITIVE_INFINITY;
        // Timestamps repeat if the node's clock steps back; the new samples replace the old ones.
        const isKept = ({ timeMs }: ActivitySample) => timeMs < newFromMs;
        setCluster(({ activity }) => ({
          state,
          activity: [...activity.filter(isKept), ...state.activity].slice(-pointsMax),
          silentSinceMs: undefined,
        }));
      } catch {
        wasUnreachable = true;
        setCluster((last) => ({ ...last, silentSinceMs: last.silentSinceMs ?? polledAtMs }));
      }
      isPolling = false;
      timer = setTimeout(poll, Math.max(0, polledAtMs + pollIntervalMs - Date.now()));
    };
    document.addEventListener('visibilitychange', poll);
    void poll();
    return () => {
      document.removeEventListener('visibilitychange', poll);
      clearTimeout(timer);
    };
  }, []);
  return cluster;
}

/**
 * Returns a function that fetches the state, or `undefined` if the node rejects the credentials.
 *
 * Polls ask the node not to send a Basic challenge, because the browser would hold them behind its
 * sign-in dialog, as if the node were down. A browser may send its credentials only after a challenge
 * (RFC 7617, section 2.2), so a rejected poll is repeated with challenges until one succeeds without.
 */
function stateFetcher(): (afterMs: number) => Promise<DashboardState | undefined> {
  let mayNeedChallenge = true;
  return async (afterMs) => {
    const url = `./dashboard/state?after=${afterMs}`;
    const headers = { 'x-requested-with': 'XMLHttpRequest' };
    let response = await fetch(url, { headers, signal: AbortSignal.timeout(timeoutMs) });
    if (response.ok) mayNeedChallenge = false;
    if (response.status === 401 && mayNeedChallenge)
      response = await fetch(url, { signal: AbortSignal.timeout(signInTimeoutMs) });
    if (response.status === 401) return undefined;
    if (!response.ok) throw new Error(`the node responded with HTTP ${response.status}`);
    return (await response.json()) as DashboardState;
  };
}

/** Reloads the page if the node serves a different script, as it does after an upgrade. */
async function reloadIfChanged(): Promise<void> {
  const own = document.querySelector('script')?.getAttribute('src') ?? '';
  const response = await fetch('./', { headers: { accept: 'text/html' } });
  if (response.ok && !(await response.text()).includes(own)) location.reload();
}
