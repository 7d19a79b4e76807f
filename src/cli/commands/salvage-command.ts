import { QuorateError } from '../../base/quorate-error.ts';
import { credentialsOf } from '../../client/transport/credentials.ts';
import { NodeClient } from '../../client/transport/node-client.ts';
import type { EntryResult, ImportedEntry } from '../../client/transport/responses.ts';
import type { Warn } from '../../config/source-line.ts';
import { parseTarget } from '../../model/target.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { ExportFile, partialOf } from '../backup/export-file.ts';
import { ImportReport } from '../backup/import-report.ts';
import { Salvage } from '../backup/salvage.ts';
import type { Survivor } from '../backup/salvage-sources.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { clientFlags, optional, required, timeoutFlag, toggle } from '../framework/flags.ts';
import { formatRanges } from '../framework/format-ranges.ts';
import { countOf, ProgressLine } from '../framework/progress-line.ts';
import { readOutputPath } from '../framework/readers.ts';
import { type Session, warnTo } from '../framework/session.ts';
import { printRows, type Rows } from '../framework/table.ts';
import { givenTarget } from '../framework/target.ts';

const { zookeeper: _, ...survivorFlags } = clientFlags;

/** `quorate salvage`: writes an export of a cluster that has lost its quorum for good. */
export const salvageCommand = defineCommand({
  names: ['salvage'],
  describe: 'Merge surviving nodes and an export, after losing most disks',
  positionals: { file: required('the export to write', readOutputPath) },
  flags: {
    ...survivorFlags,
    server: { ...clientFlags.server, describe: 'every surviving node, as host:port[,host:port]' },
    timeout: timeoutFlag('30s'),
    export: optional("the cluster's latest export, which may be gzipped; - for stdin", String),
    allowIncomplete: toggle('use the intact records of a truncated or corrupt export'),
  },
  examples: [['$0 salvage all.ndjson -s db1,db4 --export nightly.ndjson', 'two survivors']],
  notes:
    'Salvage needs no quorum and changes nothing on the survivors. It keeps the newest record of each key, but leaves out keys that a survivor knows to be deleted. Import the result into a new cluster.',
  writes: () => true,
  run: async (args, session) => {
    const given = givenTarget({ ...args, zookeeper: undefined });
    const target = given === undefined ? undefined : parseTarget(given);
    if (target?.kind !== 'nodes')
      throw usageError('name every surviving node: -s host:port[,host:port]');
    if (args.file === '-') throw usageError('salvage cannot write to stdout: name a file');
    const options = { timeoutMs: args.timeout, ...credentialsOf(args) };
    const clients = target.addresses.map((address) => new NodeClient(address, options));
    try {
      const salvage = new Salvage(await Promise.all(clients.map(survivorOf)), args.clusterId);
      const exported =
        args.export === undefined ? [] : readExport(args.export, args.allowIncomplete, session);
      const warn = warnTo(session);
      await writeExport(args.file, salvage.merge(exported), warn);
      printRows(session, args.output, summaryOf(salvage));
      for (const warning of salvage.warnings()) warn(warning);
      const { lostTokens } = salvage;
      const fate =
        args.export === undefined ? 'are missing without --export' : 'are as old as the export';
      if (lostTokens.length > 0)
        warn(
          `no survivor replicates ${countOf(lostTokens.length, 'token')} (${formatRanges(lostTokens, ', ')}); those keys ${fate}`,
        );
      return exitCodes.ok;
    } finally {
      for (const client of clients) client.close();
    }
  },
});

async function survivorOf(client: NodeClient): Promise<Survivor> {
  const fail = (error: unknown): never => {
    const { code, details, message } = QuorateError.from(error);
    throw new QuorateError(code, details, `cannot read survivor ${client.target}: ${message}`);
  };
  async function* pages(): Survivor['pages'] {
    try {
      yield* client.entryPages();
    } catch (error: unknown) {
      fail(error);
    }
  }
  return { cluster: await client.describeCluster().catch(fail), pages: pages() };
}

async function* readExport(
  path: string,
  allowIncomplete: boolean,
  session: Session,
): AsyncIterable<readonly ImportedEntry[]> {
  // Loaded on demand, so that other commands start without the parsers.
  const { ImportSource } = await import('../backup/import-source.ts');
  const report = new ImportReport((line) => session.say(line));
  const options = { allowIncomplete, nowMs: new SystemClock().realtimeMs() };
  let isUsed = false;
  for await (const items of new ImportSource(path, options, report).items()) {
    const entries: ImportedEntry[] = [];
    for (const item of items) {
      if ('problem' in item) report.reject(item.line, item.problem);
      else entries.push(item.entry);
    }
    isUsed ||= entries.length > 0;
    yield entries;
  }
  if (report.hasInputFailed && !isUsed)
    throw usageError('salvage cannot use this export: name another one, or omit --export');
  if (report.exitCode !== exitCodes.ok && !allowIncomplete)
    throw usageError('the export is not intact: name another one, or add --allow-incomplete');
}

async function writeExport(
  path: string,
  batches: AsyncIterable<readonly EntryResult[]>,
  warn: Warn,
): Promise<void> {
  // `<file>.partial` may hold an interrupted export, which can even be the input of this salvage.
  const partial = partialOf(`${path}.${process.pid}`);
  const output = await ExportFile.open(path, false, { partial });
  const progress = new ProgressLine('salvage');
  try {
    for await (const entries of batches) {
      output.append(entries);
      progress.show(output.lines, 'keys');
    }
    output.finish(warn);
  } finally {
    progress.close();
    output.close();
    output.discard();
  }
}

function summaryOf({ counts, lostTokens }: Salvage): Rows {
  const { survivors: fromSurvivors, export: fromExport } = counts;
  const dropped = counts.deleted + counts['presumed-deleted'];
  return {
    json: { fromSurvivors, fromExport, dropped, tokensWithoutSurvivor: lostTokens },
    head: ['from survivors', 'from the export', 'dropped as deleted', 'tokens without a survivor'],
    rows: [[fromSurvivors, fromExport, dropped, lostTokens.length]],
  };
}
