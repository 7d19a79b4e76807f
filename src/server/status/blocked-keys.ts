import type { QuorateError } from '../../base/quorate-error.ts';
import { shorten } from '../../base/quote.ts';

/** The intents of one transaction that a replica has failed to resolve. */
export interface BlockedKeys {
  readonly tokens: readonly number[];
  readonly count: number;
  readonly blockedMs: number;
  /** The last error of the recovery, which names the replicas that it needs. */
  readonly cause: QuorateError;
}

/** A recovery often fails once while a node restarts. */
const warnAfterMs = 3_000;
const tokensShownMax = 8;

/**
 * Says for how long transactions have blocked keys, and what the oldest waits for. Every user can read status, so it
 * names tokens instead of keys.
 */
export function blockedKeysWarning(
  node: string,
  blocked: readonly BlockedKeys[],
): string | undefined {
  const lasting = blocked.filter(({ blockedMs }) => blockedMs >= warnAfterMs);
  const [oldest] = lasting.toSorted((left, right) => right.blockedMs - left.blockedMs);
  if (oldest === undefined) return undefined;
  const count = lasting.reduce((sum, each) => sum + each.count, 0);
  const tokens = [...new Set(lasting.flatMap((each) => each.tokens))].sort(
    (left, right) => left - right,
  );
  const shown = `${tokens.slice(0, tokensShownMax).join(', ')}${tokens.length > tokensShownMax ? ' and others' : ''}`;
  const keys = `${count} ${count === 1 ? 'key' : 'keys'} (${tokens.length === 1 ? 'token' : 'tokens'} ${shown})`;
  const cause = shorten(oldest.cause.message, 200);
  return `${node}: unfinished transactions have blocked QUORUM reads of ${keys} for ${Math.round(oldest.blockedMs / 1_000)} s. Recovery fails: ${cause}. Start the replicas that are down, and free space on full disks; a put also frees its key`;
}
