import { useEffect } from 'preact/hooks';

const pollIntervalMs = 5_000;
const debounceMs = 150;

/**
 * Calls `load` every few seconds while the tab is visible. A change of `inputs` aborts the current
 * call and starts another without waiting for the next poll.
 */
export function usePoll(
  load: (signal: AbortSignal) => Promise<void>,
  inputs: readonly unknown[],
): void {
  useEffect(() => {
    const controller = new AbortController();
    const poll = async () => {
      // The health summary already reports an unreachable node.
      if (!document.hidden) await load(controller.signal).catch(() => undefined);
      // Polls never overlap, because a browser allows only six connections per host.
      if (!controller.signal.aborted) timer = setTimeout(poll, pollIntervalMs);
    };
    let timer = setTimeout(poll, debounceMs);
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, inputs);
}
