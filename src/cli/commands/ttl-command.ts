import { parseKey } from '../../config/key-spelling.ts';
import { formatDuration } from '../../model/duration.ts';
import { formatTime } from '../../runtime/format-time.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import {
  clientFlags,
  consistencyFlag,
  keyArgument,
  type OutputFormat,
} from '../framework/flags.ts';
import { printGet } from '../framework/key-value-output.ts';

/** `quorate ttl`. `-o json` prints `{key, found}`, plus `ttlMs` and `expireTime` if the key expires. */
export const ttlCommand = defineCommand({
  names: ['ttl'],
  describe: 'Show the remaining time to live of a key',
  positionals: { key: keyArgument },
  flags: { ...clientFlags, consistency: consistencyFlag },
  examples: [['$0 ttl session:7 -o raw', 'whole seconds, or -1 if the key never expires']],
  notes: "The remaining time is measured against this machine's clock.",
  run: async (args, session) => {
    const { key, consistency, output } = args;
    const entry = await session.ask(args, (client) => client.get(parseKey(key), { consistency }));
    if (entry.value === undefined) {
      printGet(session, key, entry, output);
      return exitCodes.absent;
    }
    session.print(describeExpiry(key, entry.expireTimeMs)[output]);
    return exitCodes.ok;
  },
});

function describeExpiry(
  key: string,
  expireTimeMs: number | undefined,
): Record<OutputFormat, string> {
  if (expireTimeMs === undefined) {
    return { table: 'never expires', json: JSON.stringify({ key, found: true }), raw: '-1' };
  }
  const ttlMs = Math.max(0, Math.round(expireTimeMs - new SystemClock().realtimeMs()));
  const expireTime = formatTime(expireTimeMs);
  return {
    table: `expires in ${formatDuration(ttlMs)}, at ${expireTime}`,
    json: JSON.stringify({ key, found: true, ttlMs, expireTime }),
    raw: String(Math.ceil(ttlMs / 1_000)),
  };
}
