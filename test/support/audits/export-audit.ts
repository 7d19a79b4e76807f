/**
 * Records every call that a client or a lock makes on a coordinator, and checks each completed export of one
 * instant against that history; see {@link tearsIn}. An export must also have all of a transaction or none of
 * it, and no reserved key.
 */
import { compareBytes, formatHex } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { isReservedKey } from '../../../src/model/decision-key.ts';
import type { PackedRecord } from '../../../src/model/packed-records.ts';
import type { ConditionalResult, ReadRequest } from '../../../src/model/request.ts';
import type { TransactionResult, TransactionStep } from '../../../src/model/transaction.ts';
import { formatVersion, isThresholdVersion, laterClock } from '../../../src/model/version.ts';
import type { Value, VersionedValue } from '../../../src/model/versioned-value.ts';
import type { GcThresholds } from '../../../src/server/protocol/gc-thresholds.ts';
import {
  anyContent,
  type Export,
  halvesIn,
  type Operation,
  tearsIn,
  type Versioned,
  type Write,
} from '../../simulation/checkers/export-instant.ts';
import { contentOf } from '../../simulation/checkers/stored-records.ts';
import { type AuditedCluster, entryOf } from './audited-cluster.ts';
import type { AuditedNode } from './audited-node.ts';
import type { TransactionAudit } from './transaction-audit.ts';

type Request = Pick<ReadRequest, 'key' | 'level'>;
/** The record that a call reports, and whether the call wrote it. */
type Report = readonly [record: VersionedValue | undefined, isWritten: boolean];

const anyWrite: Write = { content: anyContent, isPurgeable: true };

export class ExportAudit {
  readonly #cluster: AuditedCluster;
  readonly #transactions: TransactionAudit;
  /** By key in hex. */
  readonly #history = new Map<string, Operation[]>();
  /** The GC thresholds of each replica that was asked to open a view, in order. */
  readonly #thresholds: GcThresholds[] = [];

  constructor(cluster: AuditedCluster, transactions: TransactionAudit) {
    this.#transactions = transactions;
    this.#cluster = cluster;
  }

  observe(node: AuditedNode): void {
    const { coordinator, gcThresholds } = node.parts;
    node.before(coordinator, 'get', (request) =>
      this.#record(node, request, undefined, ({ record }: { record?: VersionedValue }) => [
        record,
        false,
      ]),
    );
    node.before(coordinator, 'write', (request) => {
      // An import copies a record that was written earlier.
      if (request.version !== undefined) return undefined;
      const write = writeOf(request.value, request.ttlMs);
      return this.#record(node, request, write, ({ version }: VersionedValue) => [
        { version, value: request.value },
        true,
      ]);
    });
    node.before(coordinator, 'writeIf', (request) => {
      const { change } = request;
      const isValueKnown = change.kind === 'write' && !change.readVersion;
      const write = isValueKnown ? writeOf(change.value, change.ttlMs) : anyWrite;
      return this.#record(node, request, write, reportOf);
    });
    node.before(coordinator, 'expire', (request) =>
      this.#record(node, request, anyWrite, reportOf),
    );
    node.before(coordinator, 'transact', (steps) => {
      const listeners = steps.map((step, index) => this.#recordWrite(node, step, index));
      return (call: Promise<TransactionResult>) => {
        for (const listener of listeners) listener?.(call);
      };
    });
    node.onRequest(['open-view'], () => () => this.#thresholds.push(gcThresholds.durable));
    const instant = coordinator.instant.bind(coordinator);
    coordinator.instant = () => this.#check(node, instant());
  }

  /** The reads of a transaction are recorded as the gets that it makes. */
  #recordWrite(node: AuditedNode, { key, write }: TransactionStep, index: number) {
    if (write === undefined) return undefined;
    const { value, ttlMs } = write;
    const report = (result: TransactionResult): Report => {
      const version = result.isApplied ? result.versions[index] : undefined;
      return [version && { version, value }, result.isApplied];
    };
    return this.#record(node, { key, level: 'QUORUM' }, writeOf(value, ttlMs), report);
  }

  #record<Outcome>(
    node: AuditedNode,
    { key, level }: Request,
    write: Write | undefined,
    report: (outcome: Outcome) => Report,
  ): ((call: Promise<Outcome>) => void) | undefined {
    if (isReservedKey(key)) return undefined;
    const operations = entryOf(this.#history, formatHex(key), () => []);
    const startAt = this.#cluster.nextSequence();
    const index = operations.push({ startAt, write }) - 1;
    const onOutcome = (outcome: Outcome) => {
      if (node.host.isDead) return;
      const [record, isWritten] = report(outcome);
      const found = versionedOf(record);
      const result = {
        ...found,
        isPurgeable: found.isPurgeable || (isWritten && write !== anyWrite && !!write?.isPurgeable),
        endAt: this.#cluster.nextSequence(),
        isQuorum: isLinearizable(level),
        isThreshold: isThresholdVersion(record?.version),
      };
      operations[index] = { startAt, write: isWritten ? write : undefined, result };
    };
    const onError = (error: unknown) => {
      if (!node.host.isDead && !QuorateError.from(error).mayHaveApplied)
        operations[index] = { startAt };
    };
    return (call) => void call.then(onOutcome, onError);
  }

  async *#check(
    node: AuditedNode,
    pages: AsyncIterable<readonly PackedRecord[]>,
  ): AsyncIterable<readonly PackedRecord[]> {
    const [startAt, firstView] = [this.#cluster.nextSequence(), this.#thresholds.length];
    const records = new Map<string, Versioned>();
    let last: Uint8Array | undefined;
    for await (const page of pages) {
      for (const { key, record } of page) {
        if (last && compareBytes(last, key) >= 0)
          node.report(`exports key ${formatHex(key)} out of order`);
        if (isReservedKey(key)) node.report(`exports the reserved key ${formatHex(key)}`);
        last = key;
        records.set(formatHex(key), versionedOf(record));
      }
      yield page;
    }
    const thresholds = this.#thresholds.slice(firstView);
    const purgedUpTo = (key: string) => {
      const token = node.ring.partitioner.tokenOf(Buffer.from(key, 'hex'));
      const clock = thresholds.map((each) => each.of(token)).reduce(laterClock, 0n);
      return clock === 0n ? '' : formatVersion({ clock, node: '~' });
    };
    if (node.host.isDead) return;
    const exported = { startAt, endAt: this.#cluster.nextSequence(), records, purgedUpTo };
    for (const problem of [...tearsIn(exported, this.#history), ...this.#halvesIn(exported)])
      this.#cluster.problems.add(problem);
  }

  #halvesIn(exported: Export): string[] {
    const commits = this.#transactions.commits.map((writes) =>
      writes.map(({ key, record }) => [formatHex(key.key), formatVersion(record.version)] as const),
    );
    return commits.flatMap((commit) => halvesIn(exported, new Map(commit)));
  }
}

function writeOf(value: Value | undefined, ttlMs: number | undefined): Write {
  const isPurgeable = value === undefined || (value.expireTimeMs ?? ttlMs) !== undefined;
  return { content: value && contentOf(value.bytes), isPurgeable };
}

function reportOf(result: ConditionalResult): Report {
  return result.isApplied ? [result.record, true] : [result.current.record, false];
}

function versionedOf(record: VersionedValue | undefined): Versioned {
  const value = record?.value;
  return {
    version: formatVersion(record?.version),
    content: value === undefined || value.isDropped ? undefined : contentOf(value.bytes),
    isPurgeable: value === undefined || value.expireTimeMs !== undefined,
  };
}
