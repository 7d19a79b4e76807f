import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, prefixArgument, preset } from '../framework/flags.ts';
import { readWholeNumber } from '../framework/readers.ts';
import { printUsage } from '../usage/print-usage.ts';
import { scanSizes } from '../usage/scan-sizes.ts';
import { UsageTally } from '../usage/usage-tally.ts';

const limitMax = 1_000;

/** `quorate usage`: what fills the cluster. `-o json`: `{total, prefixes, other, largestKeys}`. */
export const usageCommand = defineCommand({
  names: ['usage'],
  describe: 'Show keys and bytes by prefix, and the largest keys',
  positionals: { prefix: prefixArgument },
  flags: {
    ...clientFlags,
    separators: preset(':/', 'characters that end a prefix', String),
    limit: preset('10', 'number of prefixes and of keys to show', (text) =>
      readWholeNumber(text, '--limit', 1, limitMax),
    ),
  },
  examples: [
    ['$0 usage', 'the largest prefixes and keys'],
    ['$0 usage tenant: --limit 50', 'the next level, such as tenant:acme:'],
  ],
  notes:
    'Reads every value under the prefix, and needs the same permission as export. Bytes are those of keys and values, without replication or storage overhead.',
  run: async (args, session) => {
    const { separators, limit, output } = args;
    const prefix = Buffer.from(args.prefix ?? '');
    const tally = new UsageTally({ prefixBytes: prefix.length, separators, limit });
    await scanSizes(session, args, prefix, (record) => tally.add(record));
    printUsage(session, output, tally.report());
    return exitCodes.ok;
  },
});
