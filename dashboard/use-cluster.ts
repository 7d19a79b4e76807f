import { useEffect, useState } from 'preact/hooks';
import type {
  ActivityPoint,
  DashboardState,
} from '../src/server/api/http/routes/dashboard-state.ts';

/**
 * Asks the node once a second how the cluster is, while somebody looks, and only for the seconds that
 * are new. Plain requests instead of a stream: a browser has six connections to a host, and with
 * streams the seventh tab would wait forever.
 */
export interface Sight {
  /** What the node said last; `undefined` before the first answer. */
  readonly state: DashboardState | undefined;
  readonly activity: readonly ActivityPoint[];
  /** Since when the node has not answered, in milliseconds since 1970; `undefined` while it does. */
  readonly silentSinceMs: number | undefined;
}

const everyMs = 1_000;
const answerMsMax = 2_000;
const pointsMax = 15 * 60;

export function useCluster(): Sight {
  const [sight, setSight] = useState<Sight>({
    state: undefined,
    activity: [],
    silentSinceMs: undefined,
  });
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isAsking = false;
    let latestMs = 0;
    let wasSilent = false;
    const ask = async () => {
      if (isAsking || document.hidden) return;
      isAsking = true;
      clearTimeout(timer);
      const askedAtMs = Date.now();
      try {
        const state = await askNode(latestMs);
        if (wasSilent) await reloadIfChanged();
        wasSilent = false;
        latestMs = state.activity.at(-1)?.timeMs ?? latestMs;
        const newFromMs = state.activity[0]?.timeMs ?? Number.POSITIVE_INFINITY;
        // They come anew when the clock of the node was set back.
        const isKept = ({ timeMs }: ActivityPoint) => timeMs < newFromMs;
        setSight(({ activity }) => ({
          state,
          activity: [...activity.filter(isKept), ...state.activity].slice(-pointsMax),
          silentSinceMs: undefined,
        }));
      } catch {
        wasSilent = true;
        setSight((last) => ({ ...last, silentSinceMs: last.silentSinceMs ?? askedAtMs }));
      }
      isAsking = false;
      timer = setTimeout(ask, Math.max(0, askedAtMs + everyMs - Date.now()));
    };
    document.addEventListener('visibilitychange', ask);
    void ask();
    return () => {
      document.removeEventListener('visibilitychange', ask);
      clearTimeout(timer);
    };
  }, []);
  return sight;
}

async function askNode(afterMs: number): Promise<DashboardState> {
  const signal = AbortSignal.timeout(answerMsMax);
  const response = await fetch(`./dashboard/state?after=${afterMs}`, { signal });
  if (!response.ok) throw new Error(`the node answers ${response.status}`);
  return (await response.json()) as DashboardState;
}

/** A node that was away may have come back as a newer one, with another page. */
async function reloadIfChanged(): Promise<void> {
  const own = document.querySelector('script')?.getAttribute('src') ?? '';
  const response = await fetch('./', { headers: { accept: 'text/html' } });
  if (response.ok && !(await response.text()).includes(own)) location.reload();
}
