import assert from 'node:assert/strict';
import {
  closeSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { lockFile } from '../../../../../src/runtime/kernel-lock.ts';
import { DirectoryLock } from '../../../../../src/server/storage/directory/directory-lock.ts';
import {
  currentProcess,
  isAlive,
} from '../../../../../src/server/storage/directory/process-identity.ts';
import { temporaryFolder } from '../../../../support/processes.ts';
import { skipWithoutLinux } from '../../../../support/requirements.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

/** Above the maximum pid. */
const nobody = 99_999_999;

describe('DirectoryLock', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);
  let count = 0;

  const own = currentProcess();
  const ownName = `${own.pid}/${own.start}`;

  function setUp(names: Readonly<Record<string, string>> = {}) {
    const directory = join(folder, String(count++));
    const inside = join(directory, 'lock');
    mkdirSync(inside, { recursive: true });
    for (const [number, name] of Object.entries(names)) symlinkSync(name, join(inside, number));
    const time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    const take = () => time.settle(DirectoryLock.take(directory, { clock }, 'node a'), 2_000);
    const read = (number: string) => readlinkSync(join(inside, number));
    const numbers = () =>
      readdirSync(inside)
        .filter((name) => name !== 'holder')
        .sort((left, right) => Number(left) - Number(right));
    return { directory, take, read, numbers, time };
  }

  async function taken(lock: Promise<unknown>): Promise<DirectoryLock> {
    const outcome = await lock;
    assert.ok(outcome instanceof DirectoryLock, `held by ${JSON.stringify(outcome)}`);
    return outcome;
  }

  it('is exclusive until released', async () => {
    const { take, read, numbers, time } = setUp();
    const lock = await taken(take());
    assert.equal(read('1'), ownName);
    const sinceMs = time.nowMs;
    assert.equal(await take(), `process ${own.pid} (node a on ${hostname()})`);
    assert.ok(time.nowMs - sinceMs < 1_000, 'a refusal comes within a second');
    lock.release();
    const next = await taken(take());
    assert.deepEqual(numbers(), ['1', '2', '3']);
    next.release();
  });

  const parent = `process ${process.ppid} (node a on host)`;

  for (const [what, description] of Object.entries({
    'a release without kernel locks': '',
    'such a release after a rollback': `process ${nobody} (node a on host)`,
    'a platform without kernel locks': `${parent} without a kernel lock`,
  })) {
    it(`is refused while a holder from ${what} may be alive`, async () => {
      const { directory, take, numbers } = setUp({ 1: `${process.ppid}/` });
      writeFileSync(join(directory, 'lock/holder'), description);
      assert.match(String(await take()), new RegExp(`^process ${process.ppid} .*delete .*lock`));
      assert.deepEqual(numbers(), ['1']);
    });
  }

  it('ignores a reused pid without /proc if the holder had the kernel lock', async () => {
    const { directory, take } = setUp({ 1: `${process.ppid}/` });
    writeFileSync(join(directory, 'lock/holder'), parent);
    (await taken(take())).release();
  });

  for (const file of ['lock/holder', 'data.mdb-lock']) {
    it(`is refused while ${file} is locked by a process that looks dead`, async () => {
      const { directory, take, numbers } = setUp({ 1: `${nobody}/` });
      const { descriptor } = lockFile(join(directory, file)) ?? assert.fail();
      assert.match(String(await take()), /another (process|container)$/);
      assert.deepEqual(numbers(), ['1']);
      closeSync(descriptor);
      (await taken(take())).release();
    });
  }

  it('is acquired if it is released during the wait', async () => {
    const { take, time } = setUp();
    const first = await taken(take());
    time.at(time.nowMs + 300, () => first.release());
    (await taken(take())).release();
  });

  for (const [what, content] of Object.entries({
    'a process that is gone': `${nobody}/`,
    'a process whose id another one has now': `${process.ppid}/earlier`,
    'an earlier process with our own id, as in a container': `${process.pid}/earlier`,
    'an earlier process with our id and start, where starts are not known': ownName,
    'a holder that stopped': 'nobody',
  })) {
    const skip = what.includes('another one') && skipWithoutLinux;
    it(`is taken over from ${what}`, { skip }, async () => {
      const { take, read } = setUp({ 1: `${nobody}/`, 7: content });
      const lock = await taken(take());
      assert.equal(read('8'), ownName);
      lock.release();
    });
  }

  it('deletes old generations and retains recent ones', async () => {
    const old = Array.from({ length: 20 }, (_, index) => [String(index + 1), 'nobody']);
    const { take, numbers } = setUp(Object.fromEntries(old));
    const lock = await taken(take());
    assert.deepEqual(numbers(), ['14', '15', '16', '17', '18', '19', '20', '21']);
    lock.release();
  });

  it('needs no data block, because the holder fits in the inode of the link', () => {
    const longest = `4194304/${own.start.replace(/\d+$/, '999999999999')}`;
    assert.ok(longest.length < 60, longest);
  });

  it('detects whether a process is running', () => {
    assert.ok(isAlive(currentProcess()));
    assert.ok(isAlive({ pid: process.pid, start: '' }));
    assert.ok(!isAlive({ pid: nobody, start: '' }));
  });

  it('detects a reused pid by its start time', { skip: skipWithoutLinux }, () => {
    assert.notEqual(currentProcess().start, '');
    assert.ok(!isAlive({ pid: process.pid, start: 'earlier' }));
  });
});
