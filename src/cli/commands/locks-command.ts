import { QuorateError } from '../../base/quorate-error.ts';
import { ListCall } from '../../client/keys/list-call.ts';
import { listRequest } from '../../client/keys/range-requests.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import { toListedResult } from '../../client/transport/responses.ts';
import { formatKey } from '../../config/key-spelling.ts';
import type { ConsistencyLevel } from '../../model/choices.ts';
import { formatDuration } from '../../model/duration.ts';
import {
  formatWaiters,
  holderLabel,
  LockListing,
  type LockRow,
  type LockRows,
  lockKinds,
} from '../../model/lock-listing.ts';
import { formatTime } from '../../runtime/format-time.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, consistencyFlag, limitFlag, prefixArgument } from '../framework/flags.ts';
import { warnTo } from '../framework/session.ts';
import { printRows } from '../framework/table.ts';
import { shorten } from '../framework/terminal.ts';

const limitDefault = 1_000;

/**
 * `quorate locks`: lists locks and elections with their holders.
 *
 * `-o json`: `{locks: [{kind, name, state, holder, ttlMs, expireTime, waiters, mayHaveMoreWaiters}],
 * truncated}`. Unknown values are omitted.
 */
export const locksCommand = defineCommand({
  names: ['locks'],
  describe: 'List locks and elections with holders and waiters',
  positionals: { prefix: { ...prefixArgument, describe: 'name prefix [default: all names]' } },
  flags: {
    ...clientFlags,
    consistency: consistencyFlag,
    limit: {
      ...limitFlag,
      describe: `maximum number of locks, and of elections [default: ${limitDefault}]`,
    },
  },
  examples: [['$0 locks deploy', 'names that begin with deploy']],
  notes:
    "Applications run these elections; for ZooKeeper's leader, see quorate status. Elections have no queue, so their waiters are unknown. The remaining time is measured against this machine's clock.",
  run: async (args, session) => {
    const { prefix = '', limit = limitDefault, consistency, output } = args;
    const warn = warnTo(session);
    const lists = await session.ask(args, (client) =>
      Promise.all(
        lockKinds.map((kind) =>
          readRows(client, new LockListing(kind, prefix, limit), consistency, session.interruption),
        ),
      ),
    );
    session.interruption.throwIfAborted();
    if (lists.every((list) => list === undefined)) {
      const message = `you may not read ${prefix === '' ? 'any' : 'these'} locks or elections: a role that reads their keys, under "lock:" or "lead:", can allow it`;
      throw new QuorateError('PERMISSION_DENIED', {}, message);
    }
    const nowMs = new SystemClock().realtimeMs();
    const rows = lists.flatMap((list) => list?.rows ?? []);
    const truncated = lists.some((list) => list?.isTruncated);
    printRows(session, output, {
      json: { locks: rows.map((row) => jsonOf(row, nowMs)), truncated },
      head: ['kind', 'name', 'holder', 'expires in', 'waiters'],
      rows: rows.map((row) => cellsOf(row, nowMs)),
    });
    for (const [index, kind] of lockKinds.entries()) {
      if (lists[index] === undefined) warn(`${kind}s are omitted: your roles do not cover them`);
      if (lists[index]?.isTruncated)
        warn(`the list of ${kind}s is truncated: use a longer prefix or a higher --limit`);
    }
    return exitCodes.ok;
  },
});

/** @returns `undefined` if the user may read none of the keys. */
async function readRows(
  client: NodeClient,
  listing: LockListing,
  level: ConsistencyLevel,
  signal: AbortSignal,
): Promise<LockRows | undefined> {
  const range = { prefix: listing.keyPrefix, limit: listing.keysMax };
  const call = new ListCall(listRequest('', range, level), toListedResult);
  try {
    for await (const part of call.ask(client, signal)) {
      for (const { key, value, expireTimeMs } of call.take(part)) {
        listing.add({ key, json: value?.kind === 'json' ? value.json : undefined, expireTimeMs });
      }
    }
    return listing.finish();
  } catch (error: unknown) {
    if (QuorateError.from(error).code === 'PERMISSION_DENIED') return undefined;
    throw error;
  }
}

function jsonOf({ name, holder, expireTimeMs, ...rest }: LockRow, nowMs: number) {
  return {
    name: formatKey(name),
    ...rest,
    holder: holder && formatKey(holder),
    ...(expireTimeMs !== undefined && {
      ttlMs: Math.max(0, Math.round(expireTimeMs - nowMs)),
      expireTime: formatTime(expireTimeMs),
    }),
  };
}

function cellsOf(row: LockRow, nowMs: number): readonly string[] {
  const { kind, name, state, ttlMs } = jsonOf(row, nowMs);
  const holder =
    row.holder === undefined ? `(${state})` : shorten(formatKey(holderLabel(row.holder)));
  const expiry = ttlMs === undefined ? 'never' : formatDuration(ttlMs);
  return [kind, name, holder, state === 'free' ? '-' : expiry, formatWaiters(row)];
}
