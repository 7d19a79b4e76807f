import { parseKey } from '../../server/config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { askFlags, keyArgument } from '../framework/flags.ts';
import { printRows } from '../framework/table.ts';

/**
 * `quorate locate`: where a key lives. `-o json`: `{key, token, ringEpoch, preferenceList}`.
 */
export const locateCommand = defineCommand({
  names: ['locate'],
  describe: 'Show the token of a key and the nodes that hold it',
  positionals: { key: keyArgument },
  flags: askFlags,
  examples: [
    ['$0 locate 7', 'each of the numbers 0 to 255 has a token of its own'],
    ['$0 locate user:42 -o raw', 'only the nodes, one per line, the owner first'],
  ],
  run: (args, session) =>
    session.ask(args, async (client) => {
      const { token, preferenceList, ringEpoch } = await client.locate(parseKey(args.key));
      printRows(session, args.output, {
        json: { key: args.key, token, ringEpoch, preferenceList },
        raw: preferenceList,
        head: ['token', 'replicas', 'ring epoch'],
        rows: [[token, preferenceList.join(', '), ringEpoch]],
      });
      return exitCodes.ok;
    }),
});
