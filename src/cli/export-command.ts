import { credentialsOf } from '../client/credentials.ts';
import { NodeClient } from '../client/node-client.ts';
import { formatHostPort } from '../model/replicas-file.ts';
import { SystemClock } from '../runtime/system-clock.ts';
import { ExportFile, partialOf } from './backup/export-file.ts';
import { defineCommand } from './command.ts';
import { formatEntryLine } from './entry-line.ts';
import { exitCodes } from './exit-code.ts';
import { optional, targetFlags, toggle } from './flags.ts';
import { countOf, ProgressLine } from './progress-line.ts';
import type { AskArgs } from './session.ts';

/**
 * `quorate export`: the newest record of every key of the cluster in key order, one line of JSON
 * each, as `entries -o json` prints them.
 */
export const exportCommand = defineCommand({
  names: ['export'],
  describe: 'Write all keys as lines of JSON, including deletions',
  positionals: { file: optional('the file to write [default: stdout]', String) },
  flags: {
    ...targetFlags,
    resume: toggle('continue an interrupted export after its last complete line'),
  },
  examples: [
    ['$0 export cluster.ndjson', 'the whole cluster, through any node'],
    ['$0 export cluster.ndjson --resume', 'after an interruption'],
  ],
  notes:
    'The export contains everything that a quorum had acknowledged before it began. Until it is complete, the file is called <file>.partial. If too few replicas of some keys can be reached it fails, and --resume continues it later.',
  run: (args, session) =>
    session.askOne(args, async (client) => {
      const { file, resume } = args;
      if (file === undefined) {
        await session.list(exportedLines(client));
        return exitCodes.ok;
      }
      const output = await ExportFile.open(file, resume);
      try {
        const { interruption } = session;
        const total = await countKeys(client.target, args);
        await exportTo(output, client, total, interruption);
        output.finish();
        session.say(`quorate: exported ${countOf(output.lines, 'key')} to ${file}`);
        return exitCodes.ok;
      } catch (error: unknown) {
        const kept = `${partialOf(file)} has ${countOf(output.lines, 'key')}`;
        session.say(`quorate: ${kept}; add --resume to the same command to continue there`);
        throw error;
      } finally {
        output.close();
      }
    }),
});

async function* exportedLines(client: NodeClient): AsyncIterable<string> {
  for await (const entries of client.exportEntries()) yield* entries.map(formatEntryLine);
}

async function exportTo(
  output: ExportFile,
  client: NodeClient,
  total: number,
  interruption: AbortSignal,
): Promise<void> {
  const components = { clock: new SystemClock(), stream: process.stderr };
  const progress = new ProgressLine(components, 'export');
  try {
    for await (const entries of client.exportEntries(output.lastKey)) {
      interruption.throwIfAborted();
      output.append(entries);
      progress.show(output.lines, 'keys', Math.min(1, output.lines / Math.max(total, 1)));
    }
  } finally {
    progress.close();
  }
}

/** Roughly how many keys there are, estimated from the nodes that can be reached. */
async function countKeys(
  address: string,
  { timeout: timeoutMs, ...options }: AskArgs,
): Promise<number> {
  const ask = async (target: string) => {
    const client = new NodeClient(target, { timeoutMs, ...credentialsOf(options) });
    try {
      return await client.describeCluster();
    } finally {
      client.close();
    }
  };
  const { nodes, replicationFactor } = await ask(address);
  const answers = await Promise.allSettled(nodes.map((node) => ask(formatHostPort(node))));
  const counts = answers.flatMap((one) => (one.status === 'fulfilled' ? one.value.entries : []));
  const held = counts.reduce((sum, entries) => sum + entries, 0);
  const copies = Math.min(replicationFactor, nodes.length);
  return (held * nodes.length) / Math.max(counts.length, 1) / copies;
}
