/**
 * Makes `signal` run `check`, which may abort it, whenever its state is read. A timer alone aborts
 * too late: after a blocked event loop, the code that blocked it runs before any timer.
 *
 * @returns the same signal.
 */
export function checkOnRead(signal: AbortSignal, check: () => unknown): AbortSignal {
  const read = (name: 'aborted' | 'reason'): unknown => {
    check();
    return Reflect.get(Object.getPrototypeOf(signal), name, signal);
  };
  const throwIfAborted = (): void => {
    if (signal.aborted) throw signal.reason;
  };
  return Object.defineProperties(signal, {
    aborted: { configurable: true, get: () => read('aborted') },
    reason: { configurable: true, get: () => read('reason') },
    throwIfAborted: { configurable: true, writable: true, value: throwIfAborted },
  });
}
