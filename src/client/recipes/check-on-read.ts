const readKey = Symbol('read');

interface CheckedSignal {
  [readKey](name: 'aborted' | 'reason'): unknown;
}

/** Shared by all signals: V8 keeps a getter, and everything it refers to, until a full collection. */
const getters = {
  aborted(this: CheckedSignal): unknown {
    return this[readKey]('aborted');
  },
  reason(this: CheckedSignal): unknown {
    return this[readKey]('reason');
  },
};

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
    [readKey]: { configurable: true, value: read },
    aborted: { configurable: true, get: getters.aborted },
    reason: { configurable: true, get: getters.reason },
    throwIfAborted: { configurable: true, writable: true, value: throwIfAborted },
  });
}
