import type { GetResult } from '../../client/transport/responses.ts';
import { formatKey, parseKey } from '../../config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { keyFlags, keysArgument } from '../framework/flags.ts';
import { entryLineOf, printGet } from '../framework/key-value-output.ts';
import { outputDrained } from '../framework/paced.ts';

/** Bounds the memory for values, and the time that a call waits behind the others. */
const batchKeys = 64;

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
    let printed = 0;
    let isComplete = true;
    const print = (key: string, response: GetResult): void => {
      if (keys.length === 1 || explain) printGet(session, key, response, output);
      else session.print(entryLineOf(output === 'json' ? key : shownKey(key), response, output));
      isComplete &&= response.value !== undefined;
      printed++;
    };
    // After a failover, the new coordinator resumes at the first key that was not printed.
    await session.ask(args, async (client) => {
      const read = async (key: string) =>
        [key, await client.get(parseKey(key), { consistency, explain })] as const;
      while (printed < keys.length) {
        if (printed > 0) await outputDrained(session);
        session.interruption.throwIfAborted();
        const batch = keys.slice(printed, printed + batchKeys);
        for (const [key, response] of await Promise.all(batch.map(read))) print(key, response);
      }
    });
    return isComplete ? exitCodes.ok : exitCodes.absent;
  },
});

/** The key as it was typed, or in hexadecimal if it has control characters. */
function shownKey(typed: string): string {
  return typeof parseKey(typed) === 'string' ? formatKey(typed) : typed;
}
