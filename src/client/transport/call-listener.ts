/**
 * Calls an application's listener. An error that it throws becomes an uncaught exception, as with
 * Node.js emitters, without interrupting the caller.
 */
export function callListener(listener: () => unknown): void {
  try {
    listener();
  } catch (error: unknown) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
