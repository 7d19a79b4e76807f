import { compareBytes } from '../../base/bytes.ts';
import { checkEntry } from '../../client/transport/check-entry.ts';
import { keyBytes } from '../../model/key-bytes.ts';
import { type Chunked, elementsOf } from './formats/chunked.ts';
import { readCsv } from './formats/csv.ts';
import { type CsvDialect, detectDialect } from './formats/csv-dialect.ts';
import { type ColumnOptions, chooseLayout } from './formats/csv-layout.ts';
import { detectFormat, isDelimitedName } from './formats/detect-format.ts';
import { readEnv } from './formats/env.ts';
import { ExportTotals } from './formats/export-format.ts';
import type { ImportFormat } from './formats/import-flags.ts';
import { ImportInput } from './formats/import-input.ts';
import {
  type ImportItem,
  noVersion,
  type ReadContext,
  UnreadableInput,
} from './formats/import-item.ts';
import { readConsul, readEtcd, readJson } from './formats/json-document.ts';
import { readJsonLines } from './formats/json-lines.ts';
import type { LegacyOptions } from './formats/legacy-export.ts';
import { readListOutput } from './formats/list-output.ts';
import { readProperties } from './formats/properties.ts';
import { ImportReport } from './import-report.ts';

/** How to read an input; see `import-flags.ts`. */
export interface SourceOptions extends ColumnOptions, LegacyOptions {
  readonly format?: ImportFormat | undefined;
  readonly encoding?: string | undefined;
  readonly prefix?: Uint8Array | undefined;
  readonly fromLine?: number;
  readonly allowIncomplete?: boolean;
  readonly asNew?: boolean;
  /** The time from which TTLs count, in milliseconds since 1970. */
  readonly nowMs: number;
}

/** Formats that are read into memory before they are parsed. */
const wholeFormats: ReadonlySet<ImportFormat | undefined> = new Set([
  'json',
  'etcd',
  'consul',
  'env',
  'properties',
] as const);
const delimitedFormats = new Set<ImportFormat>(['csv', 'tsv', 'unquoted', 'escaped']);
const documentMebibytesMax = 256;
const envMebibytesMax = 4;

/** The validated records of an input in any format. It needs no cluster. */
export class ImportSource {
  /** Known once reading has begun. */
  format: ImportFormat | undefined;
  readonly #input: ImportInput;
  readonly #options: SourceOptions;
  readonly #report: ImportReport;
  readonly #context: ReadContext;
  /** The error that ended a chunk early. */
  #unreadable: UnreadableInput | undefined;
  #afterSnapshotMs: Promise<number | undefined> | undefined;

  /** @throws QuorateError CONFIGURATION if there is no such file. */
  constructor(path: string, options: SourceOptions, report: ImportReport) {
    this.#input = new ImportInput(path, options.encoding);
    this.#options = options;
    this.#report = report;
    this.#context = {
      totals: new ExportTotals(),
      acceptsEdits: options.asNew === true,
      nowMs: options.nowMs,
      warn: (message, topic) => report.warn(message, topic),
    };
  }

  /** The fraction of the input that has been read, if known. */
  get progress(): number | undefined {
    return wholeFormats.has(this.format) ? undefined : this.#input.progress;
  }

  /** After reading: whether no record is missing; `undefined` if the input has no checksums. */
  get isComplete(): boolean | undefined {
    const { isVerifiable, problem } = this.#context.totals;
    if (this.#report.hasInputFailed) return false;
    return isVerifiable ? problem === undefined : undefined;
  }

  /** Reads the input once. Problems with the input as a whole go to the report. */
  async *items(): Chunked<ImportItem> {
    const input = this.#input;
    try {
      await input.open();
      if (input.isBlank) return this.#reportIncomplete('it is empty');
      for await (const items of await this.#read()) {
        yield this.#select(items);
        if (this.#unreadable !== undefined) throw this.#unreadable;
      }
      this.#reportIncomplete(this.#context.totals.problem);
    } catch (error: unknown) {
      if (!(error instanceof UnreadableInput)) throw error;
      this.#report.failInput(`cannot read ${input.name}: ${error.message}`);
    } finally {
      await input.close();
    }
  }

  /**
   * The time of a snapshot that precedes the export, if it names one. The time is on the last line,
   * so the first call reads the whole file separately. A pipe has no result.
   */
  afterSnapshotMs(): Promise<number | undefined> {
    this.#afterSnapshotMs ??= this.#readAfterSnapshotMs();
    return this.#afterSnapshotMs;
  }

  async #readAfterSnapshotMs(): Promise<number | undefined> {
    if (!this.#input.isFile) return undefined;
    const copy = new ImportSource(
      this.#input.name,
      this.#options,
      new ImportReport(() => undefined),
    );
    for await (const _ of elementsOf(copy.items()));
    return copy.#context.totals.afterSnapshotMs;
  }

  /** Runs in the consumer's loop, so it leaves an unreadable input for {@link items} to report. */
  *#select(items: Iterable<ImportItem>): Iterable<ImportItem> {
    try {
      for (const item of items) if (this.#isSelected(item)) yield validate(item);
    } catch (error: unknown) {
      if (!(error instanceof UnreadableInput)) throw error;
      this.#unreadable = error;
    }
  }

  async #read(): Promise<Chunked<ImportItem> | [Iterable<ImportItem>]> {
    const [input, options, context] = [this.#input, this.#options, this.#context];
    const format: ImportFormat =
      options.format ?? detectFormat(input.head, input.name, options, context.warn);
    this.format = format;
    if (
      !delimitedFormats.has(format) &&
      (options.keyColumn ?? options.valueColumn ?? options.delimiter)
    )
      context.warn(`--key-column, --value-column and --delimiter are ignored for ${format} input`);
    switch (format) {
      case 'jsonl':
        return readJsonLines(input, options, context);
      case 'json':
        return [readJson(await input.readAll(documentMebibytesMax), !options.format, context)];
      case 'etcd':
        return [readEtcd(await input.readAll(documentMebibytesMax), context)];
      case 'consul':
        return [readConsul(await input.readAll(documentMebibytesMax), context)];
      case 'env':
        return [readEnv(await input.readAll(envMebibytesMax), !options.format, context)];
      case 'properties':
        return [readProperties(await input.readAll(envMebibytesMax), !options.format, context)];
      case 'list':
        return readListOutput(input.chunks(), context);
      case 'csv':
      case 'tsv':
        return this.#readDelimited(options.format && 'quoted');
      case 'unquoted':
      case 'escaped':
        return this.#readDelimited(format);
    }
  }

  /** @param dialect `undefined` to detect it. */
  async #readDelimited(dialect: CsvDialect | undefined): Promise<Chunked<ImportItem>> {
    const [input, options, context] = [this.#input, this.#options, this.#context];
    const isNamed = isDelimitedName(input.name);
    const layout = chooseLayout(input.head, options, options.format, context);
    const chosen = dialect ?? (await detectDialect(input, layout, isNamed, context));
    return readCsv(input.chunks(), layout, chosen, context);
  }

  #isSelected(item: ImportItem): boolean {
    const { fromLine = 1, prefix } = this.#options;
    if (item.line < fromLine) return false;
    if (prefix === undefined || 'problem' in item) return true;
    return compareBytes(keyBytes(item.entry.key).subarray(0, prefix.length), prefix) === 0;
  }

  #reportIncomplete(reason: string | undefined): void {
    if (reason === undefined) return;
    const message = `${this.#input.name} is incomplete: ${reason}`;
    if (this.#options.allowIncomplete) this.#report.warn(message);
    else this.#report.failInput(`${message} (--allow-incomplete accepts this)`);
  }
}

function validate(item: ImportItem): ImportItem {
  if ('problem' in item) return item;
  const problem = checkEntry(item.entry, item.entry.version === noVersion);
  return problem === undefined ? item : { line: item.line, problem };
}
