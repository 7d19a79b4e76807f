import type { GetResult } from '../../client/transport/responses.ts';
import { parseKey } from '../../config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { keyFlags, keysArgument } from '../framework/flags.ts';
import { entryLineOf, printGet } from '../framework/key-value-output.ts';

/** `quorate get`. With several keys, it prints one line per key, as `quorate list` does. */
export const getCommand = defineCommand({
  names: ['get'],
  describe: 'Read one or more keys',
  positionals: { key: keysArgument },
  flags: keyFlags,
  examples: [
    ['$0 get 7', 'the key 7, at QUORUM'],
    ['$0 get user:1 user:2', 'one line per key'],
    ['$0 get user:42 -c ONE --explain', "at ONE, with each replica's response"],
    ['$0 get photo -o raw > photo.jpg', 'only the bytes of the value'],
  ],
  run: async (args, session) => {
    const { key: keys, consistency, explain, output } = args;
    const read = await session.ask(args, (client) =>
      Promise.all(
        keys.map(async (key): Promise<readonly [string, GetResult]> => {
          return [key, await client.get(parseKey(key), { consistency, explain })];
        }),
      ),
    );
    for (const [key, response] of read) {
      if (read.length === 1 || explain) printGet(session, key, response, output);
      else session.print(entryLineOf(key, response, output));
    }
    const isComplete = read.every(([, { value }]) => value !== undefined);
    return isComplete ? exitCodes.ok : exitCodes.absent;
  },
});
