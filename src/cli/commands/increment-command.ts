import { parseDuration } from '../../model/duration.ts';
import { parseKey } from '../../server/config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { keyArgument, keyFlags, optional, preset } from '../framework/flags.ts';
import { printGet } from '../framework/key-value-output.ts';

/** `quorate increment`: adds to a number. */
export const incrementCommand = defineCommand({
  names: ['increment', 'incr'],
  describe: 'Add to a number, and print the sum',
  positionals: {
    key: keyArgument,
    by: {
      ...preset('1', 'a whole number; below 0 it is taken away', readNumber),
      canBeNegative: true,
    },
  },
  flags: {
    ...keyFlags,
    ttl: optional(
      'how long the number lives if this creates it, such as 10m [default: for ever]',
      parseDuration,
    ),
  },
  examples: [
    ['$0 increment hits', 'adds 1; a key that does not exist counts as 0'],
    ['$0 increment stock -3', 'takes 3 away'],
  ],
  run: (args, session) =>
    session.ask(args, async (client) => {
      const { consistency, explain, ttl: ttlMs } = args;
      const options = { consistency, explain, ttlMs };
      const sum = await client.increment(parseKey(args.key), args.by, options);
      printGet(session, args.key, sum, args.output);
      return exitCodes.ok;
    }),
});

function readNumber(text: string): bigint {
  if (/^[+-]?\d{1,19}$/.test(text)) return BigInt(text);
  throw usageError(`"${text}" is no whole number: write one such as 5, or -5 to take away`);
}
