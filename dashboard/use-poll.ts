import { useEffect, useState } from 'preact/hooks';

const pollIntervalMs = 5_000;
const debounceMs = 150;

/**
 * Calls `load` every few seconds while the tab is visible. A change of `inputs` aborts the current
 * call and starts another without waiting for the next poll.
 *
 * @returns whether the last call rejected, so that its previous result is out of date.
 */
export function usePoll(
  load: (signal: AbortSignal) => Promise<void>,
  inputs: readonly unknown[],
): boolean {
  const [hasFailed, setFailed] = useState(false);
  useEffect(() => {
    const controller = new AbortController();
    const poll = async () => {
      if (!document.hidden) {
        const [{ status }] = await Promise.allSettled([load(controller.signal)]);
        if (!controller.signal.aborted) setFailed(status === 'rejected');
      }
      // Polls never overlap, because a browser allows only six connections per host.
      if (!controller.signal.aborted) timer = setTimeout(poll, pollIntervalMs);
    };
    let timer = setTimeout(poll, debounceMs);
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, inputs);
  return hasFailed;
}
