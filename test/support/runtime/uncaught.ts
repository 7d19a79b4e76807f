import { once } from 'node:events';

/** Intercepts the next uncaught exception, which would otherwise crash the process. */
export async function nextUncaught(): Promise<unknown> {
  const others = process.listeners('uncaughtException');
  process.removeAllListeners('uncaughtException');
  try {
    const [error] = await once(process, 'uncaughtException');
    return error;
  } finally {
    for (const listener of others) process.on('uncaughtException', listener);
  }
}
