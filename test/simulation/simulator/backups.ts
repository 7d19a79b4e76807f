import {
  type Entry,
  ImportEntriesResponse_Outcome as Outcome,
} from '../../../generated/quorate/v1/cluster.ts';
import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { NodeAddress } from '../../../src/model/node-address.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { StorageError } from '../../../src/server/storage/tables/storage-error.ts';
import { entryToWire } from '../../../src/wire/codecs/entry-proto.ts';
import { keyFromWire } from '../../../src/wire/key-proto.ts';
import type { FolderCopy } from '../../support/disk/simulated-disk.ts';
import { textValue } from '../../support/simulated-cluster.ts';
import { realtimeStartMs, type SeededRandom } from '../../support/simulated-time.ts';
import type { CallRecorder } from '../../support/workloads/call-recorder.ts';
import type { Acknowledged, ColdKeys } from './cold-keys.ts';
import type { OperatedCluster } from './operated-cluster.ts';

export interface ExportBackup {
  readonly entries: readonly Entry[];
  /** The writes that the backup must contain. */
  readonly acknowledged: Acknowledged;
}

export interface SnapshotBackup {
  readonly snapshots: ReadonlyMap<string, FolderCopy>;
  /** The addresses in the ring of the snapshots. */
  readonly addresses: readonly NodeAddress[];
  /** Whether every key had at least two replicas, so that one snapshot may be lost. */
  readonly isRedundant: boolean;
  readonly acknowledged: Acknowledged;
}

interface Workloads {
  readonly recorder: CallRecorder;
  readonly coldKeys: ColdKeys;
}

/** The procedures that work on data: import, export, snapshot and `hints drop`. Faults may fail each. */
export class Backups {
  readonly problems: string[] = [];
  /** The newest complete backup of each kind. */
  lastExport: ExportBackup | undefined;
  lastSnapshots: SnapshotBackup | undefined;
  /** The lowest version that each successfully imported key may have. */
  readonly imported = new Map<string, string>();
  readonly #cluster: OperatedCluster;
  readonly #random: SeededRandom;
  readonly #workloads: Workloads;
  #isStopped = false;

  constructor(cluster: OperatedCluster, random: SeededRandom, workloads: Workloads) {
    this.#cluster = cluster;
    this.#random = random;
    this.#workloads = workloads;
  }

  /** Runs random procedures, one after the other, until {@link stop}. */
  async run(): Promise<void> {
    const procedures = [
      this.#restore,
      this.#importAsNew,
      this.export,
      this.snapshot,
      this.#dropHints,
    ];
    while (!this.#isStopped) {
      await this.#cluster.time.sleep(1 + this.#random.below(4_000));
      if (this.#isStopped || this.#cluster.joined.length === 0) continue;
      await this.#random.pick(procedures).call(this).catch(rethrowUnlessFailedRequest);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async export(): Promise<void> {
    const { acknowledged } = this.#workloads.coldKeys;
    const entries = await this.#cluster.ask(this.#anyNode(), async (handlers) => {
      const found: Entry[] = [];
      const parts = handlers.exportEntries({ keyForm: undefined }, { onCancel: () => undefined });
      for await (const part of parts) found.push(...part.entries);
      return found;
    });
    const versions = new Map(
      entries.map((entry) => [Buffer.from(keyFromWire(entry.keyForm)).toString(), entry.version]),
    );
    for (const [key, version] of acknowledged) {
      if ((versions.get(key) ?? '') < version)
        this.problems.push(`an export misses version ${version} of ${key}`);
    }
    this.lastExport = { entries, acknowledged };
  }

  async snapshot(): Promise<void> {
    const { acknowledged } = this.#workloads.coldKeys;
    const { addresses, replicas } = this.#cluster.ring;
    const isRedundant = replicas >= 2;
    const snapshots = await takeSnapshots(this.#cluster);
    if (snapshots !== undefined)
      this.lastSnapshots = { snapshots, addresses, acknowledged, isRedundant };
  }

  /** Imports a record that another cluster has just written, while clients race to create other keys. */
  async #restore(): Promise<void> {
    const key = `imported${this.#cluster.time.nowMs}`;
    const entry = this.#entryOf(key);
    const races = Array.from({ length: 6 }, (_, index) => this.#race(`${key}-race${index}`, 150));
    try {
      const [outcome] = await this.#import([entry], false);
      if (outcome === Outcome.STORED) this.imported.set(key, entry.version);
    } finally {
      await Promise.all(races);
    }
  }

  /** Imports values as new writes, while clients race to create the same keys. */
  async #importAsNew(): Promise<void> {
    const { time } = this.#cluster;
    const keys = Array.from({ length: 6 }, (_, index) => `new${time.nowMs}-${index}`);
    const races = keys.map((key, index) => this.#race(key, 1 + 20 * index));
    await time.sleep(this.#random.below(40));
    const startMs = time.nowMs;
    let outcomes: readonly Outcome[] = [];
    let mayHaveApplied = true;
    try {
      outcomes = await this.#import(
        keys.map((key) => this.#entryOf(key)),
        true,
      );
    } catch (error: unknown) {
      if (error instanceof QuorateError && error.code !== 'CONNECTION_FAILED')
        mayHaveApplied = error.mayHaveApplied;
      throw error;
    } finally {
      const winners = await Promise.all(races);
      for (const [index, key] of keys.entries()) {
        // The response has no versions, so the history treats every record as a possible write.
        this.#workloads.recorder.calls.push({
          ...{
            client: `import ${key}`,
            key: formatHex(encodeText(key)),
            kind: 'put',
            level: 'QUORUM',
          },
          ...{ startMs, endMs: undefined, outcome: mayHaveApplied ? 'uncertain' : 'failed' },
          ...{ version: '', text: key, replaced: { text: undefined } },
        });
        if (outcomes[index] !== Outcome.STORED) continue;
        this.imported.set(key, '0');
        if (winners[index]) this.problems.push(`both an import and a client created ${key}`);
      }
    }
  }

  #entryOf(key: string): Entry {
    const { ring, time } = this.#cluster;
    const version = { clock: clockAtMs(realtimeStartMs + time.nowMs - 250), node: 'staging0' };
    return entryToWire({ key: encodeText(key), record: { version, value: textValue(key) } }, ring);
  }

  async #import(entries: Entry[], asNew: boolean): Promise<readonly Outcome[]> {
    if (this.#cluster.joined.length === 0) return [];
    const request = { entries, asNew, overwrite: false, dryRun: false };
    const { outcomes } = await this.#cluster.ask(this.#anyNode(), (handlers) =>
      handlers.importEntries(request, { timeoutMs: 5_000 }),
    );
    return outcomes;
  }

  /**
   * Several coordinators create one new key at nearly the same time.
   *
   * @returns whether a conditional create succeeded.
   */
  async #race(name: string, delayMsMax: number): Promise<boolean> {
    const { time } = this.#cluster;
    const key = encodeText(name);
    await time.sleep(this.#random.below(delayMsMax));
    const calls = Array.from({ length: 3 }, async (_, index) => {
      await time.sleep(this.#random.below(20));
      if (this.#cluster.joined.length === 0) return false;
      const wanted = { client: `${name} ${index}`, by: this.#anyNode(), key, timeoutMs: 2_000 };
      const condition = this.#random.fraction() < 0.9 ? 'absent' : undefined;
      const call = await this.#workloads.recorder.call({ ...wanted, kind: 'put', condition });
      return condition !== undefined && call.kind === 'put' && call.outcome === 'ok';
    });
    return (await Promise.all(calls)).includes(true);
  }

  #dropHints(): Promise<void> {
    return dropHints(this.#cluster, this.#anyNode());
  }

  #anyNode(): string {
    return this.#random.pick(this.#cluster.joined);
  }
}

/** Takes a snapshot of every node in turn. @returns `undefined` unless the ring stayed the same. */
export async function takeSnapshots(
  cluster: OperatedCluster,
): Promise<ReadonlyMap<string, FolderCopy> | undefined> {
  const { epoch, nodes } = cluster.ring;
  const directory = `/snapshot-${cluster.time.nowMs}`;
  const snapshots = new Map<string, FolderCopy>();
  const hasRing = (node: string) => cluster.engine(node).parts.ring.current.epoch === epoch;
  for (const node of nodes) {
    if (!cluster.joined.includes(node) || !hasRing(node)) return undefined;
    await cluster.ask(node, async (handlers) => {
      const progress = handlers.snapshot({ directory }, { onCancel: () => undefined });
      for await (const { done } of progress) {
        if (done) snapshots.set(node, cluster.disk(node).copyFolder(directory));
      }
    });
    if (!cluster.isUp(node) || !hasRing(node)) return undefined;
  }
  return snapshots;
}

/** Drops every hint that a node holds. */
export function dropHints(cluster: OperatedCluster, holder: string): Promise<void> {
  return cluster.ask(holder, async (handlers) => {
    const context = { timeoutMs: 5_000 };
    for (const { node, count } of (await handlers.listHints({}, context)).targets) {
      if (count > 0n) await handlers.dropHints({ node }, context);
    }
  });
}

/** Faults explain a failed request, but not an error of any other type. */
export function rethrowUnlessFailedRequest(error: unknown): void {
  if (!(error instanceof QuorateError || error instanceof StorageError)) throw error;
}
