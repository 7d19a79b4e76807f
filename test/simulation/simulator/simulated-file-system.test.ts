import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import type { TableChange } from '../../../src/server/storage/tables/tables.ts';
import type { UnsyncedFate } from '../../support/disk/simulated-file.ts';
import { SimulatedFileSystem } from '../../support/disk/simulated-file-system.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

const fileBytes = 8_192;
const mebibyte = 1024 * 1024;

/** A file system with one durable file of zeros, and 10 ms flushes. */
function mounted({ seed = 1, sizeBytes = 16 * mebibyte } = {}) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const system = new SimulatedFileSystem(new SeededRandom(seed), () => 10, sizeBytes);
  const files = system.mount(clock);
  files.write('/file', new Uint8Array(fileBytes), 'wx');
  files.flushFolder('/');
  const writtenBytes = () => system.inspect().read('/file').filter(Boolean).length;
  return { time, clock, system, files, writtenBytes };
}

const ones = new Uint8Array(fileBytes).fill(1);

function row(key: string, bytes: number | undefined): TableChange {
  const value = bytes === undefined ? undefined : new Uint8Array(bytes);
  return { table: 'data', key: encodeText(key), value };
}

describe('the simulated file system', () => {
  async function survivingBytes(...fates: readonly UnsyncedFate[]): Promise<number> {
    const { system, files, writtenBytes } = mounted();
    await files.open('/file', false).write(ones, 0);
    for (const fate of fates) system.crash(fate);
    return writtenBytes();
  }

  it('loses, keeps or tears a write that was not flushed', async () => {
    assert.equal(await survivingBytes('lost'), 0);
    assert.equal(await survivingBytes('kept', 'lost'), fileBytes);
    const torn = await survivingBytes('torn');
    assert.ok(torn > 0 && torn < fileBytes);
    assert.equal(await survivingBytes('torn'), torn);
  });

  it('keeps the page cache when only the process dies', async () => {
    assert.equal(await survivingBytes('cached'), fileBytes);
    assert.equal(await survivingBytes('cached', 'lost'), 0);
  });

  it('keeps a flushed write, and ignores a dead process', async () => {
    const { time, system, files, writtenBytes } = mounted();
    await time.settle(files.open('/file', true).write(ones, 0));
    system.crash('lost');
    void files.open('/file', true).write(new Uint8Array(fileBytes), 0);
    await time.advance(100);
    files.remove('/file');
    assert.equal(writtenBytes(), fileBytes);
  });

  it('keeps directory entries only once their folder is flushed, and never half a rename', () => {
    const outcomes = new Set<string>();
    for (let seed = 0; seed < 40; seed++) {
      const { system, files } = mounted({ seed });
      files.rename('/file', '/renamed');
      files.write('/new', ones, 'wx');
      system.crash('torn');
      outcomes.add([...system.inspect().list('/')].sort().join());
    }
    assert.deepEqual([...outcomes].sort(), ['file', 'file,new', 'new,renamed', 'renamed']);
  });

  it('fails the chosen flush, and delays flushes during a stall', async () => {
    const { time, system, files } = mounted();
    const file = files.open('/file', false);
    system.fail('tables', 2);
    await time.settle(file.flush());
    await assert.rejects(time.settle(file.flush()), { code: 'EIO' });
    system.stall();
    const resumeMs = time.nowMs + 5_000;
    time.at(resumeMs, () => system.resume());
    await time.settle(file.flush());
    assert.equal(time.nowMs, resumeMs);
  });
});

describe('the simulated database', () => {
  it('keeps all or none of an interrupted transaction', async () => {
    const counts = new Set<number>();
    for (let seed = 0; seed < 10; seed++) {
      const { time, clock, system, files } = mounted({ seed });
      const database = files.openDatabase({ clock }, '/database');
      files.flushFolder('/');
      void database.write([row('a', 1), row('b', 1)]);
      await time.advance(5);
      system.crash('torn');
      counts.add(system.mount(clock).openDatabase({ clock }, '/database').count('data'));
    }
    assert.deepEqual([...counts].sort(), [0, 2]);
  });

  it('raises the alarm before it runs out of space, and clears it after deletes', async () => {
    const { time, clock, files } = mounted();
    const database = files.openDatabase({ clock }, '/database');
    const reserve = database.keepReserve();
    const write = (...changes: TableChange[]) => time.settle(database.write(changes));
    for (let index = 0; !reserve.isRaised; index++) await write(row(`${index}`, mebibyte));
    await assert.rejects(write(row('large', 3 * mebibyte)), { code: 'NO_SPACE' });
    await time.until(() => database.state === 'open', 2_000, 100);
    await write(row('0', undefined), row('1', undefined));
    assert.equal(reserve.isRaised, false);
  });
});
