import type { GetAnswer } from '../../client/transport/responses.ts';
import { parseKey } from '../../server/config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { keyFlags, keysArgument } from '../framework/flags.ts';
import { entryLineOf, printGet } from '../framework/key-value-output.ts';

/** `quorate get`: reads keys. Of several it prints a line each, as `quorate list` does. */
export const getCommand = defineCommand({
  names: ['get'],
  describe: 'Read a key, or several',
  positionals: { key: keysArgument },
  flags: keyFlags,
  examples: [
    ['$0 get 7', 'the key 7, at QUORUM'],
    ['$0 get user:1 user:2', 'a line for each'],
    ['$0 get user:42 -c ONE --explain', 'at ONE; shows which replicas said what'],
    ['$0 get photo -o raw > photo.jpg', 'only the bytes of the value'],
  ],
  run: async (args, session) => {
    const { key: keys, consistency, explain, output } = args;
    const read = await session.ask(args, (client) =>
      Promise.all(
        keys.map(async (key): Promise<readonly [string, GetAnswer]> => {
          return [key, await client.get(parseKey(key), { consistency, explain })];
        }),
      ),
    );
    for (const [key, answer] of read) {
      if (read.length === 1 || explain) printGet(session, key, answer, output);
      else session.print(entryLineOf(key, answer, output));
    }
    const isComplete = read.every(([, { value }]) => value !== undefined);
    return isComplete ? exitCodes.ok : exitCodes.absent;
  },
});
