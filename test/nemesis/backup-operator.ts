import assert from 'node:assert/strict';
import { createReadStream } from 'node:fs';
import { rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { exportLines } from '../../src/cli/backup/formats/export-format.ts';
import { entryFromFields, type Fields } from '../../src/cli/framework/entry-line.ts';
import { exitCodes } from '../../src/cli/framework/exit-code.ts';
import { QuorateClient } from '../../src/client/index.ts';
import { clockAtMs, formatVersion } from '../../src/model/version.ts';
import { keyFromWire, spellingToWire } from '../../src/wire/key-proto.ts';
import type { Call } from '../simulation/checkers/history.ts';
import { runCli, startCluster } from '../support/processes.ts';
import { serverFlags } from '../support/security/cluster-certificates.ts';
import { AcknowledgedWrites, type KeyState, omissionsIn } from './acknowledged-writes.ts';
import { type Bank, type Books, bankPrefix, listBooks } from './bank.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import { TransientFailure } from './outages.ts';
import type { RecordPhase } from './report.ts';

/** An operator action that copies data into or out of a live cluster. */
export type BackupStep = 'import' | 'import as new' | 'export' | 'snapshot';

const recordsPerImport = 10;
const omissionsShown = 5;

/** Runs imports, exports and snapshots through the CLI, and checks their results. */
export class BackupOperator {
  readonly #cluster: NemesisCluster;
  readonly #phase: RecordPhase;
  readonly #acknowledged: AcknowledgedWrites;
  /** The keys of completed imports. Each key is its own value. */
  readonly #imported: string[] = [];
  readonly #bank: Bank;
  /** The latest export, and the number of transfers that were acknowledged before it. */
  #lastExport: { readonly file: string; readonly committed: number } | undefined;
  #files = 0;

  /** @param histories the growing lists of client calls, whose writes an export must cover. */
  constructor(
    cluster: NemesisCluster,
    phase: RecordPhase,
    histories: readonly (readonly Call[])[],
    bank: Bank,
  ) {
    this.#bank = bank;
    this.#cluster = cluster;
    this.#phase = phase;
    this.#acknowledged = new AcknowledgedWrites(histories);
  }

  /** @throws Error if the command is refused, keeps failing or gives a wrong result. */
  take(step: BackupStep): Promise<void> {
    return this.#phase(step, 'operator', () => {
      if (step === 'export') return this.#cluster.outages.retry(() => this.#export());
      if (step === 'snapshot') return this.#cluster.outages.retry(() => this.#snapshot());
      return this.#import(step === 'import as new');
    });
  }

  /** One message for each imported key that no longer has its value. */
  async lostImports(): Promise<readonly string[]> {
    const lost: string[] = [];
    for (const key of this.#imported) {
      const { text = 'nothing' } = await this.#read(key);
      if (text !== key) lost.push(`the imported key ${key} holds ${text}`);
    }
    return lost;
  }

  /** Imports the latest export, if there is one, into a new cluster, and checks the bank there. */
  async restoreLastExport(): Promise<void> {
    if (this.#lastExport === undefined) return;
    const { file, committed } = this.#lastExport;
    const successor = await startCluster({ nodes: 1 });
    try {
      const address = successor.address('replica0');
      const { code, stderr } = await runCli(['import', file, '--server', address]);
      assert.equal(code, exitCodes.ok, `the export cannot be restored: ${stderr}`);
      await using client = await QuorateClient.connect(`quorate://${address}`);
      this.#bank.check('the restored cluster', await listBooks(client), committed);
      this.#bank.counts.restores++;
    } finally {
      await successor.stop();
    }
  }

  /** Imports what another cluster would export just after writing some new keys. */
  async #import(isAsNew: boolean): Promise<void> {
    const file = this.#newPath('import');
    const keys = Array.from(
      { length: recordsPerImport },
      (_, index) => `imported:${this.#files}:${index}`,
    );
    const writeTimeMs = Date.now();
    const version = formatVersion({ clock: clockAtMs(writeTimeMs), node: 'foreign0' });
    const common = { version, writeTimeMs, expireTimeMs: undefined, token: 0 };
    const entries = keys.map((key) => ({
      ...common,
      key,
      value: { kind: 'text', text: key } as const,
    }));
    const lines: string[] = [];
    for await (const line of exportLines([entries])) lines.push(`${line}\n`);
    await writeFile(file, lines.join(''));
    const flags = isAsNew ? ['--as-new'] : [];
    await this.#cluster.outages.retry(() => this.#run(['import', file, ...flags]));
    for (const key of keys) {
      const found = await this.#read(key);
      assert.equal(found.text, key, `${key} holds ${found.text} after its import`);
      assert.equal(found.version !== version, isAsNew, `${key} has version ${found.version}`);
    }
    this.#imported.push(...keys);
  }

  async #export(): Promise<void> {
    const file = this.#newPath('export');
    const acknowledged = this.#acknowledged.now();
    const imported = [...this.#imported];
    const { committed } = this.#bank.counts;
    await this.#run(['export', file, '--discard-partial']);
    const verified = await runCli(['import', file, '--verify']);
    assert.equal(verified.code, exitCodes.ok, `the export is invalid: ${verified.stderr}`);
    const exported = await readExport(file);
    const omissions = [
      ...omissionsIn(exported, acknowledged),
      ...omissionsIn(exported, this.#acknowledged.impliedBy(exported)),
      ...imported.filter((key) => exported.get(Buffer.from(key).toString('hex'))?.text !== key),
    ];
    const shown = omissions.slice(0, omissionsShown).join('; ');
    assert.ok(omissions.length === 0, `the export omits ${omissions.length} writes: ${shown}`);
    this.#bank.check('an export', booksIn(exported), committed);
    this.#bank.counts.exports++;
    if (this.#lastExport) await rm(this.#lastExport.file);
    this.#lastExport = { file, committed };
  }

  async #snapshot(): Promise<void> {
    const directory = this.#newPath('snapshot');
    await this.#run(['snapshot', directory]);
    assert.ok((await stat(join(directory, 'data.mdb'))).size > 0, 'the snapshot is empty');
    await rm(directory, { recursive: true });
  }

  /** Runs a command through a node that is healthy when the command starts. */
  async #run(words: readonly string[]): Promise<void> {
    const { nodes } = this.#cluster;
    const server = serverFlags(nodes.address(this.#cluster.nextHealthy()), nodes.credentials);
    const { code, stderr } = await runCli([...words, ...server]);
    if (code === exitCodes.ok) return;
    const message = `quorate ${words[0]} exited with ${code}: ${stderr.trim()}`;
    const isTransient = code === exitCodes.retryable || code === exitCodes.uncertain;
    throw isTransient ? new TransientFailure(message) : new Error(message);
  }

  async #read(key: string): Promise<KeyState> {
    const cluster = this.#cluster;
    const { value, version } = await cluster.outages.retry(() =>
      cluster.client(cluster.nextHealthy()).get(key),
    );
    return { version, text: value?.kind === 'text' ? value.text : undefined };
  }

  #newPath(kind: string): string {
    return join(this.#cluster.nodes.folder.path, `${kind}-${++this.#files}`);
  }
}

function booksIn(exported: ReadonlyMap<string, KeyState>): Books {
  const entries = exported
    .entries()
    .map(([hex, { text = '' }]) => [Buffer.from(hex, 'hex').toString(), text] as const);
  return new Map(entries.filter(([key]) => key.startsWith(bankPrefix)));
}

/** The records of an export, by key in hex. Streaming keeps the load in this process on time. */
async function readExport(file: string): Promise<ReadonlyMap<string, KeyState>> {
  const records = new Map<string, KeyState>();
  for await (const line of createInterface({ input: createReadStream(file) })) {
    const entry = entryFromFields(JSON.parse(line) as Fields);
    if (typeof entry === 'string') throw new Error(`the export has a bad line, as ${entry}`);
    const { key, value, version } = entry;
    const text = value?.kind === 'text' ? value.text : undefined;
    records.set(Buffer.from(keyFromWire(spellingToWire(key))).toString('hex'), { version, text });
  }
  return records;
}
