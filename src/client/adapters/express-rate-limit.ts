import { createHash } from 'node:crypto';
import { afterEffect } from '../../base/execution.ts';
import { keyBytesMax } from '../../base/limits.ts';
import { dateAt } from '../../runtime/format-time.ts';
import type { QuorateClient } from '../quorate-client.ts';
import { warnOfIgnoredOptions, warnOfNonTextPrefix } from './ignored-options.ts';
import { configuredTtlOf } from './lifetime.ts';
import { type OptionalView, prefixView } from './prefix-view.ts';

/**
 * Entry point of `quorate/express-rate-limit`: rate limits shared by all processes of a service.
 */

interface Hits {
  totalHits: number;
  resetTime: ReturnType<typeof dateAt> | undefined;
}

/** Increments need this level whatever the client's default is. */
const consistency = 'QUORUM';

/**
 * Creates a store for express-rate-limit.
 *
 *     app.use(rateLimit({ windowMs: 60_000, limit: 100, store: rateLimitStore(client) }));
 *
 * @param prefix prepended to every key. Give each independent limiter its own prefix.
 */
export function rateLimitStore(
  client: Pick<QuorateClient, 'increment' | 'delete'> & OptionalView,
  prefix = 'limit:',
) {
  warnOfNonTextPrefix('rateLimitStore()', prefix);
  // biome-ignore lint/complexity/noArguments: the signature must not offer options
  warnOfIgnoredOptions('rateLimitStore()', arguments[2], [], 'pass options to rateLimit');
  let ttlMs: number | undefined = 60_000;
  const add = async (key: string, by: number): Promise<Hits> =>
    hitsOf(await client.increment(counterKey(prefix, key), by, { ttlMs, consistency }));
  const get = async (key: string): Promise<Hits | undefined> => {
    const entry = await prefixView(client, '').getEntry(counterKey(prefix, key), { consistency });
    return entry.value === undefined ? undefined : hitsOf(entry);
  };
  return {
    prefix,
    init: ({ windowMs }: { readonly windowMs: number }): void => {
      ttlMs = configuredTtlOf("express-rate-limit's windowMs", Math.max(windowMs, 1));
    },
    get,
    increment: (key: string): Promise<Hits> => add(key, 1),
    decrement: async (key: string): Promise<void> => {
      if (client.view !== undefined && ((await get(key))?.totalHits ?? 0) <= 0) return;
      // Undoes a decrement that raced with another one or a reset. Unlike a CAS loop, this keeps
      // the window's expiry time and cannot starve on a busy counter.
      if ((await add(key, -1)).totalHits < 0) await afterEffect(add(key, 1));
    },
    resetKey: async (key: string): Promise<void> => {
      await client.delete(counterKey(prefix, key), { consistency });
    },
    resetAll: async (): Promise<void> => {
      await prefixView(client, prefix).clear({ consistency });
    },
  };
}

/** Key generators often return request data such as a bearer token, which may not fit in a key. */
function counterKey(prefix: string, key: string): string {
  const full = (prefix + key).toWellFormed();
  if (Buffer.byteLength(full) <= keyBytesMax) return full;
  return `${prefix}sha256:${createHash('sha256').update(full).digest('hex')}`;
}

function hitsOf(counter: {
  readonly value: unknown;
  readonly expireTimeMs: number | undefined;
}): Hits {
  const { value, expireTimeMs } = counter;
  return {
    totalHits: Number(value),
    resetTime: expireTimeMs === undefined ? undefined : dateAt(expireTimeMs),
  };
}
