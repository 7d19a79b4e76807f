import assert from 'node:assert/strict';
import {
  appendFileSync,
  existsSync,
  readFileSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { Execution } from '../../../../src/base/execution.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { ExportFile, partialOf } from '../../../../src/cli/backup/export-file.ts';
import { exportLines } from '../../../../src/cli/backup/formats/export-format.ts';
import { ImportReport } from '../../../../src/cli/backup/import-report.ts';
import { ImportSource, type SourceOptions } from '../../../../src/cli/backup/import-source.ts';
import { Importer } from '../../../../src/cli/backup/importer.ts';
import type { ImportMode, ImportOutcome } from '../../../../src/client/transport/node-client.ts';
import type { EntryResult, ImportedEntry } from '../../../../src/client/transport/responses.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { skipWithoutLinux } from '../../../support/requirements.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const entryOf = (key: string): EntryResult => ({
  key,
  value: { kind: 'text', text: `value of ${key}` },
  version: '0000019b00000000-replica0',
  writeTimeMs: undefined,
  expireTimeMs: undefined,
  token: 1,
});

let folder: ReturnType<typeof temporaryFolder>;
let path = '';
beforeEach(() => {
  folder = temporaryFolder();
  path = join(folder.path, 'cluster.ndjson');
});
afterEach(() => folder.remove());

async function write(keys: readonly string[], isResumed = false): Promise<ExportFile> {
  const file = await ExportFile.open(path, isResumed);
  file.append(keys.map(entryOf));
  return file;
}

describe('an export file', () => {
  it('gets its final name only when complete, and is never overwritten', async () => {
    const file = await write(['a', 'b']);
    file.close();
    assert.equal(existsSync(path), false);
    const next = await write(['a', 'b', 'c']);
    next.finish();
    next.close();
    assert.equal(existsSync(partialOf(path)), false);
    assert.equal(readFileSync(path, 'utf8').split('\n').length, 4);
    await assert.rejects(ExportFile.open(path, false), /already exists: choose another file/);
  });

  it('resumes after its last complete line', async () => {
    (await write(['a', 'b'])).close();
    const whole = readFileSync(partialOf(path)).length;
    const torn = await ExportFile.open(path, true);
    assert.deepEqual([torn.lastKey, torn.lines], ['b', 2]);
    torn.append([entryOf('c')]);
    torn.close();
    truncateSync(partialOf(path), whole + 10);
    const resumed = await ExportFile.open(path, true);
    assert.deepEqual([resumed.lastKey, resumed.lines], ['b', 2]);
    resumed.append([entryOf('c')]);
    resumed.finish();
    resumed.close();
    const lines = readFileSync(path, 'utf8').trimEnd().split('\n');
    assert.deepEqual(
      lines.map((line) => (JSON.parse(line) as { key: string }).key),
      ['a', 'b', 'c'],
    );
  });

  it('is complete only while it has its last line', async () => {
    const file = await write(['a']);
    file.finish();
    file.close();
    assert.equal(await ExportFile.isComplete(path), true);
    truncateSync(path, readFileSync(path).length - 5);
    assert.equal(await ExportFile.isComplete(path), false);
    const resumed = await ExportFile.open(path, true);
    assert.equal(resumed.lines, 0);
    resumed.close();
  });

  it('is never written by two exports at once', async () => {
    const first = await write(['a', 'b']);
    const second = await write(['a']);
    assert.throws(() => first.append([entryOf('c')]), /is being written by another export/);
    assert.throws(() => first.finish(), /is being written by another export/);
    first.discard();
    first.close();
    second.append([entryOf('b')]);
    second.finish();
    second.close();
    assert.equal(
      readFileSync(path, 'utf8')
        .match(/"key":"."/g)
        ?.join(),
      '"key":"a","key":"b"',
    );
  });

  it('names the file when the disk is full', { skip: skipWithoutLinux }, async () => {
    symlinkSync('/dev/full', partialOf(path));
    await assert.rejects(write(['a']), {
      code: 'CONFIGURATION',
      message: /cluster\.ndjson cannot be written \(.*ENOSPC: no space left on device/,
    });
  });

  it('resumes a truncated file, but not a missing or corrupt one', async () => {
    await assert.rejects(ExportFile.open(path, true), /has no partial export to resume/);
    writeFileSync(path, '{"key":"a"}\n');
    await assert.rejects(ExportFile.open(path, true), /line 1 is invalid: it has no version/);
    writeFileSync(partialOf(path), '{"key":');
    const empty = await ExportFile.open(path, true);
    assert.deepEqual([empty.lastKey, empty.lines], [undefined, 0]);
    empty.close();
  });
});

describe('an import', () => {
  const asTheyWere = { asNew: false, overwrite: false, dryRun: false, prefix: new Uint8Array() };
  let said: string[] = [];
  let sent: ImportedEntry[] = [];
  let modes: ImportMode[] = [];
  let answer: (entries: readonly ImportedEntry[]) => Promise<readonly ImportOutcome[]>;
  const time = new SimulatedTime();

  beforeEach(() => {
    said = [];
    sent = [];
    modes = [];
    answer = async (entries) => entries.map(() => 'stored');
  });

  async function run(fromLine = 1, options: Partial<SourceOptions & ImportMode> = {}) {
    const importEntries = (entries: readonly ImportedEntry[], mode: ImportMode) => {
      modes.push(mode);
      sent.push(...entries);
      return answer(entries);
    };
    const clock = new SimulatedHost(time);
    const say = (text: string) => said.push(text);
    const report = new ImportReport(say);
    const all = { ...asTheyWere, ...options, fromLine, nowMs: 0 };
    const source = new ImportSource(path, all, report);
    const importer = new Importer(
      { clock, client: { importEntries }, execution: new Execution(), report, say, source },
      all,
    );
    // Reading a file takes real time.
    let isOver = false;
    const running = importer
      .run(source.items(), () => undefined)
      .finally(() => {
        isOver = true;
      });
    while (!isOver) {
      await new Promise((resolve) => setImmediate(resolve));
      await time.advance(50);
    }
    await running;
    return { ...report, problem: importer.problem };
  }

  async function exported(count: number): Promise<readonly string[]> {
    const keys = Array.from({ length: count }, (_, index) => `key${index}`);
    const file = await write(keys);
    file.finish();
    file.close();
    return keys;
  }

  it('resends skipped records with a snapshot time that holds for the whole file', async () => {
    const exportAfter = async (afterSnapshotMs?: number) => {
      const entries = ['a', 'b'].map((key) => ({ ...entryOf(key), afterSnapshotMs }));
      let text = '';
      for await (const line of exportLines([entries])) text += `${line}\n`;
      return text;
    };
    const [newer, older] = [await exportAfter(7_000), await exportAfter(3_000)];
    answer = async (entries) =>
      entries.map(({ afterSnapshotMs = 0 }) =>
        afterSnapshotMs > 5_000 ? 'stored' : 'older-than-deletes',
      );
    for (const [text, stored, skipped] of [
      [newer, 2, 0],
      [older, 0, 2],
      [older.replace('"3000.', '"8000.'), 0, 2],
      [older + newer, 0, 4],
      [newer + (await exportAfter()), 0, 4],
      [`${older.split('\n')[0]}\n${newer}`, 0, 3],
    ] as const) {
      writeFileSync(path, text);
      const { counts } = await run();
      assert.deepEqual([counts.stored, counts['older-than-deletes']], [stored, skipped], text);
    }
  });

  it('sends every line once, in batches', async () => {
    const keys = await exported(3_000);
    const { counts, damaged, problem } = await run();
    assert.deepEqual([counts.stored, damaged, problem], [3_000, 0, undefined]);
    assert.deepEqual(
      sent.map(({ key }) => key),
      keys,
    );
  });

  it('grows its batches to 1,024 records, with at most 4,096 in flight', async () => {
    await exported(12_000);
    const sizes: number[] = [];
    let [inFlight, inFlightMax] = [0, 0];
    answer = async (entries) => {
      sizes.push(entries.length);
      inFlight += entries.length;
      inFlightMax = Math.max(inFlightMax, inFlight);
      await sleep(new SimulatedHost(time), 100);
      inFlight -= entries.length;
      return entries.map(() => 'stored');
    };
    assert.equal((await run()).counts.stored, 12_000);
    assert.deepEqual([sizes[0], Math.max(...sizes)], [64, 1_024]);
    assert.ok(inFlightMax <= 4_096, String(inFlightMax));
  });

  it('keeps its batches small while the node is slow', async () => {
    await exported(1_000);
    answer = async (entries) => {
      assert.ok(entries.length <= 64);
      await sleep(new SimulatedHost(time), 600);
      return entries.map(() => 'stored');
    };
    assert.equal((await run()).counts.stored, 1_000);
  });

  it('treats the text and the bytes of a key as the same key', async () => {
    const keys = ['é', 'hex:e9', 'hex:c3a9'];
    const record = { tombstone: false, kind: 'text', value: 'v' };
    writeFileSync(path, keys.map((key) => JSON.stringify({ key, ...record })).join('\n'));
    await run();
    assert.equal(modes.length, 2);
  });

  it('reports invalid lines by number and stores the others', async () => {
    await exported(2);
    appendFileSync(path, 'no JSON\n');
    appendFileSync(path, Buffer.from([0x22, 0xff, 0x22, 0x0a]));
    appendFileSync(path, `${readFileSync(path, 'utf8').split('\n')[0]?.slice(0, 30)}`);
    const { counts, damaged } = await run();
    assert.deepEqual([counts.stored, damaged], [2, 3]);
    assert.deepEqual(said, [
      'quorate: line 3 is invalid: it is not a JSON object; skipped',
      'quorate: line 4 is invalid: it is not UTF-8 (correct it, or name the encoding of a file without a byte order mark, as in --encoding windows-1252); skipped',
      'quorate: line 5 is invalid: it is not a JSON object (unterminated string at position 30); skipped',
    ]);
  });

  it('reports records that are ahead of the clock or below the GC threshold', async () => {
    await exported(3);
    answer = async (entries) =>
      entries.map(({ key }) =>
        key === 'key1' ? 'ahead-of-clock' : key === 'key2' ? 'older-than-deletes' : 'stored',
      );
    const { counts } = await run();
    const one = { stored: 1, 'ahead-of-clock': 1, 'older-than-deletes': 1 };
    assert.deepEqual(counts, { ...one, kept: 0, gone: 0 });
    assert.match(said.join(), /line 3 is below the tombstone GC threshold/);
    assert.match(said.join(), /line 2 is ahead of the clock: version 0000019b00000000-replica0/);
  });

  it('retries temporary failures, even if the batch may have been applied', async () => {
    await exported(5);
    let failures = 3;
    answer = async (entries) => {
      if (failures-- > 0) throw new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true });
      return entries.map(() => 'stored');
    };
    const { counts, problem } = await run();
    assert.deepEqual([counts.stored, problem], [5, undefined]);
  });

  it('writes only selected records as new, and never retries an uncertain new write', async () => {
    await exported(3_000);
    const prefix = Buffer.from('key29');
    const { counts } = await run(1, { asNew: true, prefix });
    assert.equal(counts.stored, 111);
    assert.ok(sent.every(({ key }) => String(key).startsWith('key29')));
    assert.deepEqual(modes[0], { asNew: true, overwrite: false, dryRun: false });

    for (const mayHaveApplied of [true, false]) {
      sent = [];
      let failures = 1;
      answer = async (entries) => {
        if (failures-- > 0) throw new QuorateError('REPLICA_FAILURE', { mayHaveApplied });
        return entries.map(() => 'stored');
      };
      const { problem } = await run(1, { asNew: true, prefix });
      assert.equal(sent.length, mayHaveApplied ? 64 : 64 + 111);
      assert.equal(problem, mayHaveApplied ? 5 : undefined);
    }
    assert.match(said.join(), /lines up to 29 are done: .* --from-line 30/);
  });

  it('retries a batch of a dry run whose connection fails', async () => {
    await exported(3);
    let failures = 1;
    answer = async (entries) => {
      if (failures-- > 0) throw new QuorateError('CONNECTION_FAILED', { mayHaveApplied: true });
      return entries.map(() => 'stored');
    };
    const { counts, problem } = await run(1, { asNew: true, dryRun: true });
    assert.deepEqual([counts.stored, problem], [3, undefined]);
  });

  it('reports a line that the node rejects and stores the others', async () => {
    await exported(1_000);
    answer = async (entries) => {
      if (entries.some(({ key }) => key === 'key700')) {
        throw QuorateError.invalid('text_key', 'text_key is too long', 'INVALID_KEY');
      }
      return entries.map(() => 'stored');
    };
    const { counts, damaged, problem } = await run();
    assert.deepEqual([counts.stored, damaged, problem], [999, 1, undefined]);
    assert.equal(said.join(), 'quorate: line 701 is invalid: text_key is too long; skipped');
  });

  it('stops retrying eventually and reports the line to resume from', async () => {
    await exported(3_000);
    answer = async (entries) => {
      if (entries.some(({ key }) => key === 'key1500')) {
        throw new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2, alive: 1 });
      }
      return entries.map(() => 'stored');
    };
    const { problem } = await run();
    assert.equal(problem, 5);
    const from = Number(/--from-line (\d+)/.exec(said.join())?.[1]);
    assert.ok(from > 1 && from <= 1_501, said.join());
    const confirmed = new Set(sent.map(({ key }) => key));
    for (let index = 0; index < from - 1; index++) assert.ok(confirmed.has(`key${index}`));

    sent = [];
    answer = async (entries) => entries.map(() => 'stored');
    const { counts } = await run(from);
    assert.equal(counts.stored, 3_000 - (from - 1));
    assert.equal(sent[0]?.key, `key${from - 1}`);
  });

  it('exits as not applied if the cluster refuses every batch, or fails during a dry run', async () => {
    await exported(3);
    answer = () => Promise.reject(QuorateError.overloaded({}));
    assert.equal((await run()).problem, 3);
    answer = () => Promise.reject(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true }));
    assert.equal((await run(1, { asNew: true, dryRun: true })).problem, 3);
  });

  it('names the missing role instead of advising a retry', async () => {
    await exported(3);
    const details = { mayHaveApplied: false };
    answer = () => Promise.reject(new QuorateError('PERMISSION_DENIED', details));
    assert.equal((await run()).problem, 4);
    assert.match(said.at(-1) ?? '', /importing requires the admin role/);
    assert.doesNotMatch(said.join(), /again/);
  });
});
