import { resolve } from 'node:path';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, optional, required } from '../framework/flags.ts';
import { formatCount, ProgressLine } from '../framework/progress-line.ts';
import { printRows } from '../framework/table.ts';

/** `quorate compact`: shrinks the data file of a stopped node. `-o json`: `{directory, bytesBefore, bytesAfter}`. */
export const compactCommand = defineCommand({
  names: ['compact'],
  describe: 'Return the free space of a stopped node to the file system',
  positionals: { directory: required('data directory of the node', (path) => resolve(path)) },
  flags: {
    tempDir: optional('directory on another persistent disk for the temporary copy', (path) =>
      resolve(path),
    ),
    output: clientFlags.output,
  },
  examples: [['$0 compact /var/lib/quorate/replica0', 'shrink the data file of a stopped node']],
  notes:
    'Compact one node at a time: stop it, run this command, start it, then run `quorate status --wait`. The copy needs as much space as the live data, plus a reserve of the same size but at most 96 MiB. If the command is interrupted, run it again before you clear --temp-dir.',
  writes: () => true,
  run: async ({ directory, tempDir, output }, session) => {
    const { compactDirectory } = await import('../../server/storage/directory/compaction.ts');
    const clock = new SystemClock();
    const progress = new ProgressLine('compact');
    const { bytesBefore, bytesAfter } = await compactDirectory(
      { clock, random: new SystemRandom() },
      directory,
      {
        tempDirectory: tempDir,
        onProgress: (copied, total) => progress.show(copied, 'rows', copied / total),
      },
    ).finally(() => progress.close());
    const format = output === 'table' ? formatCount : String;
    printRows(session, output, {
      json: { directory, bytesBefore, bytesAfter },
      head: ['directory', 'bytes before', 'bytes after'],
      rows: [[directory, format(bytesBefore), format(bytesAfter)]],
    });
    return exitCodes.ok;
  },
});
