import { bytesToMapKey } from '../../base/bytes.ts';
import { type Execution, withOutcome } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ImportMode, ImportOutcome, NodeClient } from '../../client/transport/node-client.ts';
import { type KeySpelling, keyBytes } from '../../model/key-bytes.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { describeError, type ExitCode, exitCodeOf } from '../framework/exit-code.ts';
import { BatchSize } from './batch-size.ts';
import type { Chunked } from './formats/chunked.ts';
import { type ImportItem, type ImportRecord, noVersion } from './formats/import-item.ts';
import type { ImportReport } from './import-report.ts';
import type { ImportSource } from './import-source.ts';

interface ImporterComponents {
  readonly clock: Clock;
  readonly client: Pick<NodeClient, 'importEntries'>;
  readonly execution: Execution;
  readonly report: ImportReport;
  readonly say: (line: string) => void;
  readonly source?: Pick<ImportSource, 'afterSnapshotMs'>;
}

interface Batch {
  /** By key, in input order. */
  readonly records: Map<string, ImportRecord>;
  bytes: number;
  asNew: boolean;
}

const batchBytesMax = 512 * 1024;
/** Over all coordinators. With the largest batches, this is 4,096 records. */
const batchesInFlightMax = 4;
const retryMsMax = 15_000;
const retryDelayMs = 500;

/** Failures that repeat until the user changes credentials. */
const accessRemedies: Readonly<Partial<Record<QuorateError['code'], string>>> = {
  PERMISSION_DENIED:
    'importing requires the admin role, even for keys that the user may write: pass the --secret or --certificate of an admin',
  UNAUTHENTICATED: 'pass the --secret or --certificate of a user with the admin role',
};

/**
 * Sends records to the cluster, a few batches at a time. Records that keep their versions are idempotent,
 * so temporary failures are retried. A batch of new writes is retried only if none was applied.
 */
export class Importer {
  /** The exit code if the cluster failed and the rest of the input was not read. */
  problem: ExitCode | undefined;
  readonly #components: ImporterComponents;
  readonly #mode: ImportMode;
  /** Batches that are in flight or have failed, in input order. The promises never reject. */
  readonly #sent = new Map<Batch, Promise<void>>();
  readonly #batchSize = new BatchSize();
  #batch: Batch = emptyBatch();
  #failure: QuorateError | undefined;
  /** The line of the latest item. More records may follow on the same line. */
  #line = 1;
  readonly #warnings = new Set<string>();

  constructor(components: ImporterComponents, mode: ImportMode) {
    this.#components = components;
    this.#mode = mode;
  }

  /** Imports the items. If the cluster fails, it stops early and sets `problem`. */
  async run(chunks: Chunked<ImportItem>, onItem: () => void): Promise<void> {
    reading: for await (const items of chunks) {
      for (const item of items) {
        this.#line = item.line;
        if ('problem' in item) this.#components.report.reject(item.line, item.problem);
        else {
          const waiting = this.#add(item);
          if (waiting !== undefined) await waiting;
        }
        if (this.#failure !== undefined) break reading;
        onItem();
      }
    }
    await this.#flush();
    if (this.#failure !== undefined) this.#reportFailure(this.#failure);
  }

  /** How to resume an import that stopped early. */
  get nextStep(): string {
    const next = this.#resumeLine;
    if (next === 1) return 'start the import again from the beginning';
    return `lines up to ${next - 1} are done: run the import again, with --from-line ${next} if the file has not changed`;
  }

  /** The first line that may not have been stored. */
  get #resumeLine(): number {
    const [oldest = this.#batch] = this.#sent.keys();
    const [first] = oldest.records.values();
    return first?.line ?? this.#line;
  }

  /** @returns a promise only if the caller must wait, which few records require. */
  #add(record: ImportRecord): Promise<void> | undefined {
    const { key, value } = record.entry;
    const asNew = this.#mode.asNew || record.entry.version === noVersion;
    const id = idOf(key);
    const content = value?.kind === 'bytes' ? value.bytes : value?.text;
    const bytes = id.length + Buffer.byteLength(content ?? '');
    // Concurrent writes of one key would be applied in any order.
    const isRepeat = this.#isPending(id);
    if (isRepeat && asNew) this.#reportRepeat(record);
    const isFitting = this.#batch.asNew === asNew && this.#batch.bytes + bytes <= batchBytesMax;
    if (isFitting && !isRepeat) return this.#append(id, record, bytes, asNew);
    const room = isRepeat ? this.#flush() : this.#send();
    return room.then(() => this.#append(id, record, bytes, asNew));
  }

  #reportRepeat({ line }: ImportRecord): void {
    this.#components.report.warn(
      `line ${line} repeats a key, which keeps only one value`,
      'repeats',
    );
  }

  #append(
    id: string,
    record: ImportRecord,
    bytes: number,
    asNew: boolean,
  ): Promise<void> | undefined {
    const batch = this.#batch;
    batch.records.set(id, record);
    batch.bytes += bytes;
    batch.asNew = asNew;
    return batch.records.size >= this.#batchSize.records ? this.#send() : undefined;
  }

  #isPending(id: string): boolean {
    for (const { records } of this.#sent.keys()) if (records.has(id)) return true;
    return this.#batch.records.has(id);
  }

  async #flush(): Promise<void> {
    await this.#send();
    await Promise.all(this.#sent.values());
  }

  /** Sends the current batch, and waits until another one may be sent. */
  async #send(): Promise<void> {
    const batch = this.#batch;
    if (batch.records.size === 0 || this.#failure !== undefined) return;
    const sending = this.#store([...batch.records.values()], batch.asNew).then(
      () => void this.#sent.delete(batch),
      (error: unknown) => {
        this.#failure ??= QuorateError.from(error);
      },
    );
    this.#sent.set(batch, sending);
    this.#batch = emptyBatch();
    if (this.#sent.size >= batchesInFlightMax) await Promise.race(this.#sent.values());
  }

  async #store(records: readonly ImportRecord[], asNew: boolean): Promise<void> {
    const { clock } = this.#components;
    const endMs = clock.monotonicMs() + retryMsMax;
    for (;;) {
      const startMs = clock.monotonicMs();
      try {
        const outcomes = await this.#request(records, asNew);
        this.#batchSize.addSuccess(records.length, clock.monotonicMs() - startMs);
        return this.#count(records, outcomes);
      } catch (thrown: unknown) {
        const error = QuorateError.from(thrown);
        this.#batchSize.addFailure(error);
        const mayRetry = error.mayHaveApplied ? !asNew : error.retryable;
        if (!mayRetry || clock.monotonicMs() >= endMs) return this.#bisect(records, asNew, error);
        await sleep(clock, retryDelayMs);
      }
    }
  }

  /** Sends possibly deleted records again if the export can show that it is newer than a snapshot. */
  async #count(
    records: readonly ImportRecord[],
    outcomes: readonly ImportOutcome[],
  ): Promise<void> {
    const { report, source } = this.#components;
    const mayResend =
      outcomes.includes('older-than-deletes') && records[0]?.entry.afterSnapshotMs === undefined;
    const afterSnapshotMs = mayResend ? await source?.afterSnapshotMs() : undefined;
    const resent: ImportRecord[] = [];
    for (const [index, record] of records.entries()) {
      const outcome = outcomes[index] ?? 'ahead-of-clock';
      if (outcome === 'older-than-deletes' && afterSnapshotMs !== undefined)
        resent.push({ ...record, entry: { ...record.entry, afterSnapshotMs } });
      else report.count(record, outcome);
    }
    if (resent.length > 0) await this.#store(resent, false);
  }

  #request(records: readonly ImportRecord[], asNew: boolean): Promise<readonly ImportOutcome[]> {
    const { client, execution } = this.#components;
    const { overwrite, dryRun, foreign } = this.#mode;
    const entries = records.map(({ entry }) => entry);
    const mode = { asNew, overwrite, dryRun, ...(foreign && { foreign }) };
    const send = () => client.importEntries(entries, mode, (warning) => this.#warnOnce(warning));
    if (!dryRun) return execution.run(send, (outcomes) => outcomes.includes('stored'));
    // A dry run applies nothing, whatever its errors say.
    return send().catch((thrown: unknown) => {
      throw withOutcome(QuorateError.from(thrown), false);
    });
  }

  #warnOnce(warning: string): void {
    if (!this.#warnings.has(warning)) this.#components.say(`warning: ${warning}`);
    this.#warnings.add(warning);
  }

  /** A node rejects a whole batch for one invalid record: finds that record and stores the others. */
  async #bisect(
    records: readonly ImportRecord[],
    asNew: boolean,
    error: QuorateError,
  ): Promise<void> {
    const [first] = records;
    if (first === undefined || !error.code.startsWith('INVALID_') || error.mayHaveApplied)
      throw error;
    if (records.length === 1) return this.#components.report.reject(first.line, error.message);
    const middle = Math.ceil(records.length / 2);
    await this.#store(records.slice(0, middle), asNew);
    await this.#store(records.slice(middle), asNew);
  }

  #reportFailure(error: QuorateError): void {
    const [cause = ''] = describeError(error);
    this.#components.say(cause);
    const remedy = accessRemedies[error.code];
    if (remedy !== undefined) this.#components.say(`quorate: ${remedy}`);
    if (remedy === undefined || this.#resumeLine > 1)
      this.#components.say(`quorate: ${this.nextStep}`);
    this.problem = exitCodeOf(this.#components.execution.errorFor(error));
  }
}

/** The bytes of a key as a map key. ASCII text needs no conversion. */
function idOf(key: KeySpelling): string {
  const isAscii = typeof key === 'string' && !/[\u0080-\uffff]/.test(key);
  return isAscii ? key : bytesToMapKey(keyBytes(key));
}

function emptyBatch(): Batch {
  return { records: new Map(), bytes: 0, asNew: false };
}
