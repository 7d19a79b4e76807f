import { parseKey } from '../../config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, keyArgument } from '../framework/flags.ts';
import { printRows } from '../framework/table.ts';

/** `quorate locate`. `-o json`: `{key, token, ringEpoch, preferenceList}`. */
export const locateCommand = defineCommand({
  names: ['locate'],
  describe: 'Show the token and replicas of a key',
  positionals: { key: keyArgument },
  flags: clientFlags,
  examples: [
    ['$0 locate 7', 'the token, replicas and ring epoch'],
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
