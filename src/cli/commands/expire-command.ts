import { parseKey } from '../../config/key-spelling.ts';
import { formatDuration, parseDuration } from '../../model/duration.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, consistencyFlag, keyArgument, required } from '../framework/flags.ts';
import { printGet } from '../framework/key-value-output.ts';

/** `quorate expire`: sets or removes a TTL. `-o json` prints `{key, version, ttlMs}`. */
export const expireCommand = defineCommand({
  names: ['expire'],
  describe: 'Set or remove the time to live of a key',
  positionals: {
    key: keyArgument,
    ttl: required('a duration such as 10m, or never', (text) =>
      text.toLowerCase() === 'never' ? undefined : parseDuration(text),
    ),
  },
  flags: { ...clientFlags, consistency: consistencyFlag },
  examples: [
    ['$0 expire session:7 30m', 'expires 30 minutes from now'],
    ['$0 expire session:7 never', 'removes the TTL'],
  ],
  notes:
    'The value is unchanged and gets a new version, and concurrent writes are kept. The level is QUORUM or ALL; ONE and TWO are raised to QUORUM. The exit code is 1 if the key does not exist or has expired.',
  writes: () => true,
  run: async (args, session) => {
    const { key, ttl: ttlMs, output } = args;
    const consistency = ['ONE', 'TWO'].includes(args.consistency) ? 'QUORUM' : args.consistency;
    const { version } = await session.ask(args, (client) =>
      client.expire(parseKey(key), { consistency, ttlMs }),
    );
    if (version === '') {
      // The report says whether the key was deleted or has expired.
      const entry = await session.ask(args, (client) => client.get(parseKey(key)));
      printGet(session, key, { ...entry, value: undefined }, output);
      return exitCodes.absent;
    }
    const table = ttlMs === undefined ? 'never expires' : `expires in ${formatDuration(ttlMs)}`;
    session.print({ table, json: JSON.stringify({ key, version, ttlMs }), raw: version }[output]);
    return exitCodes.ok;
  },
});
