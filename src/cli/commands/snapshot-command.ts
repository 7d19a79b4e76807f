import { resolve } from 'node:path';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, required } from '../framework/flags.ts';
import { formatCount, ProgressLine } from '../framework/progress-line.ts';
import { printRows } from '../framework/table.ts';

/** `quorate snapshot`: a copy of the data of one node. `-o json`: `{directory, bytes}`. */
export const snapshotCommand = defineCommand({
  names: ['snapshot'],
  describe: 'Take a snapshot of a running node',
  positionals: {
    directory: required('a new or empty directory on the machine where the node runs', (path) =>
      resolve(path),
    ),
  },
  flags: clientFlags,
  examples: [['$0 snapshot /backup/replica0 -s 127.0.0.1:9090', 'snapshot the node on port 9090']],
  notes:
    'To restore a whole cluster, start every node once on its own snapshot with --restore. Never roll a single node back to a snapshot: use --rebuild --join HOST:PORT instead.',
  uncertainAdvice: 'look for "snapshot written" in the log of that node',
  writes: () => true,
  run: (args, session) =>
    session.askOne({ ...args, changesNode: true }, async (client) => {
      const { directory } = args;
      const progress = new ProgressLine('snapshot');
      let bytes = 0;
      try {
        for await (bytes of client.snapshot(directory)) progress.show(bytes, 'bytes');
      } finally {
        progress.close();
      }
      printRows(session, args.output, {
        json: { directory, bytes },
        head: ['directory', 'bytes'],
        rows: [[directory, args.output === 'table' ? formatCount(bytes) : bytes]],
      });
      return exitCodes.ok;
    }),
});
