import { NodeClient } from '../../client/transport/node-client.ts';
import { limitYoungGeneration } from '../../runtime/heap-growth.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { CoordinatorPool } from '../backup/coordinator-pool.ts';
import { inputFlags } from '../backup/formats/import-flags.ts';
import { type CommandWith, ImportReport } from '../backup/import-report.ts';
import type { ImportSource } from '../backup/import-source.ts';
import { Importer } from '../backup/importer.ts';
import { defineCommand, type RawArguments } from '../framework/command.ts';
import { usageError } from '../framework/exit-code.ts';
import { clientFlags, kebab, required, toggle } from '../framework/flags.ts';
import { ProgressLine } from '../framework/progress-line.ts';
import type { Session } from '../framework/session.ts';
import { printRows, type Rows } from '../framework/table.ts';

const quorumOrLess = /^(ONE|TWO|QUORUM|)$/i;
const advice = 'an import writes at QUORUM, so unset it, or type "level QUORUM" in a console';

/**
 * `quorate import`: restores an export under its original versions, or loads other data as new
 * writes. ImportReport defines the output.
 */
export const importCommand = defineCommand({
  names: ['import'],
  describe: 'Load an export, CSV, JSON, .env, etcd or Consul data',
  positionals: { file: required('the file, which may be gzipped; - for stdin', String) },
  flags: {
    ...clientFlags,
    asNew: toggle("ignore an export's versions, to restore deleted keys or load edited records"),
    overwrite: toggle('for new writes: also replace existing values'),
    dryRun: toggle('for new writes: only count, without writing anything'),
    foreign: toggle(
      'treat the export as that of another cluster; for files from 0.3.0 or earlier, or newer than the snapshots that the cluster was restored from',
    ),
    verify: toggle('only check the file; needs no cluster'),
    ...inputFlags,
  },
  examples: [
    ['$0 import cluster.ndjson', 'restore without replacing newer records'],
    ['$0 import cluster.ndjson --as-new', 'also restore keys deleted since the export'],
    ['$0 import cluster.ndjson --verify', 'check a backup for edits and truncation'],
    ['$0 import settings.csv --overwrite', 'a spreadsheet with key and value columns'],
    ['$0 import - --format env < settings', 'a pipe has no extension, so name its format'],
  ],
  notes:
    'An export keeps its versions and never replaces newer records, so it is safe to import again. Records without versions are new writes, as with --as-new. CSV needs a header with key and value, the column flags or --headerless. A file with several readings is refused before anything is written, with the command for each. Invalid records are skipped and reported by line. The exit code is 4 if the file is refused or incomplete or records were skipped, 3 if records are only ahead of the clock, and 5 if the cluster failed after records may have been stored.',
  refusedSettings: { consistency: { advice, overriddenBy: 'verify', defaultValue: quorumOrLess } },
  run: async (args, session, execution, typed = new Map()) => {
    limitYoungGeneration();
    if (['-', '/dev/stdin'].includes(args.file) && session.isConsole) {
      throw usageError('the console reads its commands from stdin: name a file to import');
    }
    // Loaded on demand, so that other commands start without the parsers.
    const { ImportSource } = await import('../backup/import-source.ts');
    const clock = new SystemClock();
    const say = (line: string): void => session.say(line);
    const report = new ImportReport(say, commandWith(typed, session.isConsole));
    const source = new ImportSource(args.file, { ...args, nowMs: clock.realtimeMs() }, report);
    const job = { session, source };
    if (args.verify) {
      printRows(session, args.output, await verify(job, report));
      return report.exitCode;
    }
    return session.askOne(args, async (first, otherAddresses = []) => {
      const open = (address: string): NodeClient =>
        new NodeClient(address, {
          ...first.credentials,
          timeoutMs: args.timeout,
          isSingleUse: true,
        });
      const client = new CoordinatorPool(
        { clock, first, open },
        session.isConsole ? [] : otherAddresses,
      );
      const importer = new Importer({ clock, client, execution, report, say, source }, args);
      await store(job, importer).finally(() => client.close());
      const isNew = args.asNew || report.isUnversioned;
      printRows(
        session,
        args.output,
        isNew ? report.writtenRows(args.dryRun) : report.restoredRows(),
      );
      if (!args.asNew && report.counts.kept > 0) say(isNew ? existingKept : newerKept);
      if (report.counts['older-than-deletes'] > 0) say(possiblyDeleted);
      return importer.problem ?? report.exitCode;
    });
  },
});

const existingKept = 'quorate: some keys already have a value; --overwrite replaces it';
const newerKept =
  'quorate: some keys have a newer value or tombstone, which was kept; --as-new brings back deleted values';

const possiblyDeleted =
  'quorate: this cluster may have deleted the skipped keys; --as-new brings them back, and --foreign imports a file from another cluster, or one that is newer than the snapshots that this cluster was restored from';

/** Repeats every typed flag, because a command without its `--dry-run` or `--prefix` would do harm. */
function commandWith(typed: RawArguments, isConsole: boolean): CommandWith {
  const word = (text: string): string => {
    if (/^[\w./][\w@%+:,./-]*$|^-$/.test(text)) return text;
    if (isConsole && text.includes("'")) return `"${text.replace(/["\\]/g, '\\$&')}"`;
    return `'${text.replaceAll("'", "'\\''")}'`;
  };
  const flag = ([name, given]: [string, unknown]): string => {
    if (importCommand.flags[name]?.isSwitch) return `--${given ? '' : 'no-'}${kebab(name)}`;
    const value = name === 'secret' ? 'TOKEN' : String(given).replace(/^\t$/, 'tab');
    // A shell removes the quotes, so only `=` keeps such a value from being read as a flag.
    return `--${kebab(name)}${value.startsWith('-') && !isConsole ? '=' : ' '}${word(value)}`;
  };
  return (changes) => {
    const { file, ...flags } = { ...Object.fromEntries(typed), ...changes };
    const words = Object.entries(flags)
      .filter(([, given]) => given !== undefined)
      .map(flag);
    const path = word(String(file).replace(/^-(?=.)/, './-'));
    return [isConsole ? 'import' : 'quorate import', path, ...words].join(' ');
  };
}

interface Job {
  readonly session: Session;
  readonly source: ImportSource;
}

async function verify({ session, source }: Job, report: ImportReport): Promise<Rows> {
  const progress = new ProgressLine('verify');
  let records = 0;
  try {
    for await (const items of source.items()) {
      for (const item of items) {
        session.interruption.throwIfAborted();
        if ('problem' in item) report.reject(item.line, item.problem);
        else if (!item.isAlias) records++;
        progress.show(records, 'records', source.progress);
      }
    }
  } finally {
    progress.close();
  }
  const { format = 'unknown', isComplete } = source;
  const { damaged } = report;
  const verdict = isComplete ? 'yes' : 'no';
  return {
    json: { format, records, damaged, complete: isComplete ?? null },
    head: ['format', 'records', 'damaged', 'complete'],
    rows: [[format, records, damaged, isComplete === undefined ? 'unknown' : verdict]],
  };
}

async function store({ session, source }: Job, importer: Importer): Promise<void> {
  const { interruption } = session;
  const progress = new ProgressLine('import');
  const sayInterrupted = (): void => {
    progress.close();
    session.say(`quorate: interrupted; ${importer.nextStep}`);
  };
  const onInterrupt = (): void => {
    sayInterrupted();
    process.exit(130);
  };
  process.once('SIGINT', onInterrupt);
  interruption.addEventListener('abort', sayInterrupted);
  let records = 0;
  try {
    await importer.run(source.items(), () => {
      interruption.throwIfAborted();
      progress.show(++records, 'records', source.progress);
    });
  } finally {
    interruption.removeEventListener('abort', sayInterrupted);
    process.off('SIGINT', onInterrupt);
    progress.close();
  }
}
