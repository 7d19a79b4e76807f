import { parseKey } from '../../config/key-spelling.ts';
import { parseChoice } from '../../model/choices.ts';
import { keyBytes } from '../../model/key-bytes.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import type { MigrationStep } from '../../server/migration/migrate.ts';
import { byteKeyModes } from '../../server/migration/migrated-records.ts';
import type { MigrationReport } from '../../server/migration/migration-report.ts';
import { defineCommand, type Flag } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { optional, optionalList, outputFlag, preset, toggle } from '../framework/flags.ts';
import { countOf, ProgressLine } from '../framework/progress-line.ts';
import { printRows } from '../framework/table.ts';

const directories: Flag<readonly string[]> = {
  describe: 'the data directory or snapshot of every node, or their parent directory',
  isRequired: true,
  isMany: true,
  read: (given) => (given ? [given].flat() : []),
};

/** `quorate migrate`. `-o json`: `{status, values, renamed: [{from, to}], collisions: [{from, to}]}`. */
export const migrateCommand = defineCommand({
  names: ['migrate'],
  describe: 'Convert the data of a stopped cluster from data format 1',
  positionals: { directories },
  flags: {
    byteKeys: preset(
      'both',
      'format 1 stored 97 and "a" as the same byte; keep such keys as numbers, text or both',
      (text) => parseChoice(text, byteKeyModes, 'value for --byte-keys'),
    ),
    numberPrefix: {
      ...optional('view prefixes that had number keys, as prefix[,prefix]', parsePrefixes),
      isList: true,
      isRepeatable: true,
    },
    without: optionalList('nodes whose directories are lost, as name[,name]', (text) =>
      text.split(','),
    ),
    dryRun: toggle('check the data and report what would change'),
    output: outputFlag,
  },
  examples: [
    ['$0 migrate .quorate', 'the nodes of a local cluster'],
    ['$0 migrate a b c --dry-run', 'preview the changes to three directories'],
  ],
  notes:
    'The original files are kept in format-1/ inside each directory. If the command is interrupted, run it again.',
  run: async (args, session) => {
    const {
      directories: paths,
      byteKeys,
      numberPrefix: numberPrefixes = [],
      without = [],
      dryRun: isDryRun,
    } = args;
    if (byteKeys === 'text' && numberPrefixes.length > 0) {
      throw usageError('--byte-keys text converts no keys, so it conflicts with --number-prefix');
    }
    // Loaded on demand: client commands must not load the storage engine.
    const { migrate } = await import('../../server/migration/migrate.ts');
    const clock = new SystemClock();
    let progress: ProgressLine | undefined;
    const onProgress = (step: MigrationStep, done: number, total: number) => {
      if (done === 1) progress = new ProgressLine('migrate');
      progress?.show(done, step, done / total);
    };
    const report = await migrate(
      { clock, random: new SystemRandom(), onProgress },
      { paths, byteKeys, numberPrefixes, without, isDryRun },
    ).finally(() => progress?.close());
    const status = report === undefined ? 'up-to-date' : isDryRun ? 'dry-run' : 'migrated';
    const { values = 0, renamed = [], collisions = [] } = report ?? {};
    printRows(session, args.output, {
      json: { status, values, renamed, collisions },
      head: ['status', 'values', 'renamed', 'collisions'],
      rows: [[status, values, renamed.length, collisions.length]],
    });
    for (const line of report === undefined ? [] : warnings(report)) session.say(line);
    if (status !== 'migrated') return exitCodes.ok;
    session.say(
      'Verified. The originals and migration-report.json are in format-1/ in each directory.',
    );
    session.say('Start the nodes on the same paths; snapshots need --restore.');
    for (const node of without)
      session.say(`Start ${node} on an empty directory with --rebuild --join HOST:PORT.`);
    return exitCodes.ok;
  },
});

function parsePrefixes(text: string): readonly Uint8Array[] {
  return text.split(',').map((word) => {
    if (word === '') throw usageError('--number-prefix contains an empty prefix');
    return keyBytes(parseKey(word));
  });
}

function* warnings({ collisions, renamed }: MigrationReport): Iterable<string> {
  for (const { from, to } of collisions) {
    yield `collision: ${from} was both a number key and a text key; the text key's value moves to ${to.join()}`;
  }
  const digits = renamed.filter(({ from }) => /^(?!hex:).*\d$/.test(from));
  if (digits.length === 0) return;
  const moves = digits.map(({ from, to }) => `"${from}" to ${to.join()}`).join(', ');
  yield `warning: format 1 stored the texts "0" to "9" as the numbers 48 to 57, which moves ${countOf(digits.length, 'key')}: ${moves}`;
}
