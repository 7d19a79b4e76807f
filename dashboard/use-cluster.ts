import { useLayoutEffect, useState } from 'preact/hooks';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import type { ActivitySample } from '../src/server/api/metrics/activity-sample.ts';
import { fetchFromNode, forgetCredentials, hasCredentials } from './session.ts';

/** The result of polling the node that serves the page. */
export interface PolledCluster {
  /** The latest response; `undefined` before the first one. */
  readonly state: DashboardState | undefined;
  readonly activity: readonly ActivitySample[];
  /** When polls started failing, in Unix milliseconds; `undefined` if the last poll succeeded. */
  readonly silentSinceMs: number | undefined;
  /** Why the user must sign in. Polling then stops, because the node audits each attempt. */
  readonly signedOut?: 'no-credentials' | 'rejected';
}

const pollIntervalMs = 1_000;
const timeoutMs = 2_000;
const pointsMax = 15 * 60;
const connecting: PolledCluster = { state: undefined, activity: [], silentSinceMs: undefined };

/** @returns the latest poll, and a function that polls again after the user has entered credentials. */
export function useCluster(): readonly [PolledCluster, restart: () => void] {
  const [cluster, setCluster] = useState(connecting);
  const isSignedOut = cluster.signedOut !== undefined;
  const endSession = () => {
    const signedOut = hasCredentials() ? 'rejected' : 'no-credentials';
    forgetCredentials();
    setCluster({ ...connecting, signedOut });
  };
  useLayoutEffect(() => {
    if (isSignedOut) return;
    return pollState(
      (state) =>
        state === undefined ? endSession() : setCluster((last) => withState(last, state)),
      (atMs) => setCluster((last) => ({ ...last, silentSinceMs: last.silentSinceMs ?? atMs })),
    );
  }, [isSignedOut]);
  return [cluster, () => setCluster(connecting)];
}

function withState({ activity }: PolledCluster, state: DashboardState): PolledCluster {
  const newFromMs = state.activity[0]?.timeMs ?? Number.POSITIVE_INFINITY;
  // Timestamps repeat if the node's clock steps back; the new samples replace the old ones.
  const kept = activity.filter(({ timeMs }) => timeMs < newFromMs);
  return {
    state,
    activity: [...kept, ...state.activity].slice(-pointsMax),
    silentSinceMs: undefined,
  };
}

/**
 * Polls the cluster state and new activity samples every second while the tab is visible. A stream
 * would occupy one of the browser's six connections per host, and a seventh tab would never load.
 *
 * @returns a function that stops polling.
 */
function pollState(
  onState: (state: DashboardState | undefined) => void,
  onFailure: (polledAtMs: number) => void,
): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isPolling = false;
  let isStopped = false;
  let latestMs = 0;
  let wasUnreachable = false;
  const poll = async () => {
    if (isPolling || isStopped || document.hidden) return;
    isPolling = true;
    clearTimeout(timer);
    const polledAtMs = Date.now();
    try {
      const state = await fetchState(latestMs);
      if (wasUnreachable) await reloadIfChanged();
      wasUnreachable = false;
      latestMs = state?.activity.at(-1)?.timeMs ?? latestMs;
      if (!isStopped) onState(state);
    } catch {
      wasUnreachable = true;
      if (!isStopped) onFailure(polledAtMs);
    }
    isPolling = false;
    timer = setTimeout(poll, Math.max(0, polledAtMs + pollIntervalMs - Date.now()));
  };
  document.addEventListener('visibilitychange', poll);
  void poll();
  return () => {
    isStopped = true;
    document.removeEventListener('visibilitychange', poll);
  };
}

/** @returns `undefined` if the node asks for credentials. */
async function fetchState(afterMs: number): Promise<DashboardState | undefined> {
  const signal = AbortSignal.timeout(timeoutMs);
  const response = await fetchFromNode(`./dashboard/state?after=${afterMs}`, { signal });
  if (response.status === 401) return undefined;
  if (!response.ok) throw new Error(`the node responded with HTTP ${response.status}`);
  return (await response.json()) as DashboardState;
}

/** Reloads the page if the node serves a different script, as it does after an upgrade. */
async function reloadIfChanged(): Promise<void> {
  const own = document.querySelector('script')?.getAttribute('src') ?? '';
  const response = await fetchFromNode('./', { headers: { accept: 'text/html' } });
  if (response.ok && !(await response.text()).includes(own)) location.reload();
}
