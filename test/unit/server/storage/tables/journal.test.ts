import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import { Journal } from '../../../../../src/server/storage/tables/journal.ts';
import type { TableChange } from '../../../../../src/server/storage/tables/tables.ts';
import { PowerCutJournalFile } from '../../../../support/disk/power-cut-journal-file.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const owner = new Uint8Array(16).fill(1);

describe('a journal', () => {
  let time: SimulatedTime;
  let file: PowerCutJournalFile;

  beforeEach(() => {
    time = new SimulatedTime();
    file = new PowerCutJournalFile(new SimulatedHost(time), Journal.blank(owner, 16 * pageBytes));
  });

  const open = (oldest = 0, by = owner) => Journal.open(file, by, oldest);
  const found = (oldest = 0) =>
    open(oldest)?.changes.map(({ key, value }) => [Buffer.from(key).toString(), value?.length]);

  async function append(journal: Journal | undefined, ...changes: readonly TableChange[]) {
    assert(journal !== undefined);
    await time.settle(journal.append(changes));
  }

  it('recovers puts and removals in order', async () => {
    const { journal } = open() ?? {};
    await append(journal, change('a', 3), change('b', undefined));
    await append(journal, change('a', 6_000));
    await append(journal);
    assert.deepEqual(found(), [
      ['a', 3],
      ['b', undefined],
      ['a', 6_000],
    ]);
  });

  it('wraps around without overwriting unreleased frames', async () => {
    const { journal } = open() ?? {};
    let oldest = 0;
    const next = change('next', 3 * pageBytes);
    for (let round = 0; round < 50; round++) {
      let added = 0;
      for (; journal?.fits([next]); added++) await append(journal, next);
      assert(added >= 2, `only ${added} fitted`);
      const { newest = 0 } = journal ?? {};
      assert.equal(found(oldest)?.length, added);
      journal?.release(newest);
      oldest = newest;
      assert.deepEqual(found(oldest), []);
    }
  });

  it('is refused if its oldest frame or a middle frame is corrupt', async () => {
    const { journal } = open() ?? {};
    for (const key of ['a', 'b', 'c']) await append(journal, change(key, 3));
    for (const page of [0, 1, 2]) {
      flip(page);
      assert.equal(open(), undefined, `page ${page}`);
      flip(page);
    }
    flip(3);
    assert.deepEqual(found(), [
      ['a', 3],
      ['b', 3],
    ]);
  });

  it('is refused if the last frame of the previous lap is corrupt', async () => {
    const { journal } = open() ?? {};
    for (let page = 1; page < 16; page++) await append(journal, change(`${page}`, 3));
    journal?.release(3);
    await append(journal, change('next round', 3));
    assert.equal(found(3)?.length, 13);
    flip(15);
    assert.equal(open(3), undefined);
  });

  it('is refused if the frame before a wrap-around gap is corrupt', async () => {
    const { journal } = open() ?? {};
    for (let page = 1; page < 14; page++) await append(journal, change(`${page}`, 3));
    journal?.release(12);
    await append(journal, change('next round', 4 * pageBytes));
    assert.equal(found(12)?.length, 2);
    flip(13);
    assert.equal(open(12), undefined);
  });

  it('is refused under a different data id', () => {
    assert.equal(open(0, new Uint8Array(16).fill(2)), undefined);
  });

  function flip(page: number): void {
    const at = page * pageBytes + 4;
    file.bytes[at] = (file.bytes[at] ?? 0) ^ 1;
  }
});

const pageBytes = 4_096;

function change(key: string, length: number | undefined): TableChange {
  const value = length === undefined ? undefined : new Uint8Array(length).fill(7);
  return { table: 'data', key: encodeText(key), value };
}
