import { parseKey } from '../../config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, consistencyFlag, keyArgument } from '../framework/flags.ts';

/** `quorate exists`: prints `true` or `false`. `-o json` prints `{key, found}`. */
export const existsCommand = defineCommand({
  names: ['exists'],
  describe: 'Check whether a key has a value',
  positionals: { key: keyArgument },
  flags: { ...clientFlags, consistency: consistencyFlag },
  examples: [['$0 exists session:7', 'prints true, or prints false and exits with 1']],
  run: async (args, session) => {
    const { key, consistency, output } = args;
    const entry = await session.ask(args, (client) => client.get(parseKey(key), { consistency }));
    const found = entry.value !== undefined;
    session.print(JSON.stringify(output === 'json' ? { key, found } : found));
    return found ? exitCodes.ok : exitCodes.absent;
  },
});
