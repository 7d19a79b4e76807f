import { setMaxListeners } from 'node:events';

/** Calls back once a signal is aborted. @returns what ends that. */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  // Many calls may share a signal, which Node.js would report as a leak.
  if (signal instanceof EventTarget) setMaxListeners(0, signal);
  signal.addEventListener('abort', callback);
  return () => signal.removeEventListener('abort', callback);
}

/**
 * Aborts a controller when one of some signals is aborted. `AbortSignal.any` would leave a trace of each call
 * in a signal that lives on, and would not keep one alive that nobody else has, such as that of a timeout.
 *
 * @returns what ends that.
 */
export function abortWith(
  controller: AbortController,
  given: readonly (AbortSignal | undefined)[],
): () => void {
  const signals = given.filter((signal) => signal !== undefined);
  const abort = () => controller.abort(signals.find(({ aborted }) => aborted)?.reason);
  const ends = signals.map((signal) => onAbort(signal, abort));
  if (signals.some(({ aborted }) => aborted)) abort();
  return () => {
    for (const end of ends) end();
  };
}
