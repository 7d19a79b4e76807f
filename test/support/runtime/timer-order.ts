/**
 * Whether a promise settles before a timer of `delayMs` that starts now. Timers fire in order of
 * expiry however late the process runs, so the result does not depend on the speed of the host if
 * the promise waits only for a timer that is already running.
 */
export async function settlesBeforeTimer(
  promise: Promise<unknown>,
  delayMs: number,
): Promise<boolean> {
  let hasFired = false;
  const timer = setTimeout(() => {
    hasFired = true;
  }, delayMs);
  await promise.finally(() => clearTimeout(timer));
  return !hasFired;
}
