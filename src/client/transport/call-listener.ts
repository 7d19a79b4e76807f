/**
 * Calls a listener of the program. What it throws is uncaught, as with the emitters of Node.js, and does not
 * end what has called it.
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
