import { createHash } from 'node:crypto';
import { keyBytesMax } from '../../base/limits.ts';
import { type CounterClient, HitCounters, type Hits } from './hit-counters.ts';
import { configuredTtlOf } from './lifetime.ts';
import { warnOfIgnoredOptions, warnOfNonTextPrefix } from './warnings.ts';

/**
 * Entry point of `quorate/express-rate-limit`: rate limits shared by all processes of a service.
 */

/**
 * Creates a store for express-rate-limit.
 *
 *     app.use(rateLimit({ windowMs: 60_000, limit: 100, store: rateLimitStore(client) }));
 *
 * @param prefix prepended to every key. Give each independent limiter its own prefix.
 */
export function rateLimitStore(client: CounterClient, prefix = 'limit:') {
  warnOfNonTextPrefix('rateLimitStore()', prefix);
  // biome-ignore lint/complexity/noArguments: the signature must not offer options
  warnOfIgnoredOptions('rateLimitStore()', arguments[2], [], 'pass options to rateLimit');
  const counters = new HitCounters(client);
  return {
    prefix,
    init: ({ windowMs }: { readonly windowMs: number }): void => {
      counters.ttlMs = configuredTtlOf("express-rate-limit's windowMs", Math.max(windowMs, 1));
    },
    get: (key: string): Promise<Hits | undefined> => counters.get(counterKey(prefix, key)),
    increment: (key: string): Promise<Hits> => counters.increment(counterKey(prefix, key)),
    decrement: (key: string): Promise<void> => counters.decrement(counterKey(prefix, key)),
    resetKey: (key: string): Promise<void> => counters.reset(counterKey(prefix, key)),
    resetAll: (): Promise<void> => counters.resetAll(prefix),
  };
}

/** Key generators often return request data such as a bearer token, which may not fit in a key. */
function counterKey(prefix: string, key: string): string {
  const full = (prefix + key).toWellFormed();
  if (Buffer.byteLength(full) <= keyBytesMax) return full;
  return `${prefix}sha256:${createHash('sha256').update(full).digest('hex')}`;
}
