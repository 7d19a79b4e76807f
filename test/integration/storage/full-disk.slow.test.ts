import assert from 'node:assert/strict';
import {
  closeSync,
  copyFileSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import { unmount, whyNotMounted } from '../../support/disk/failing-calls.ts';
import {
  freePorts,
  ProcessCluster,
  runCli,
  temporaryFolder,
  until,
} from '../../support/processes.ts';

describe('a node that was killed on a full disk', () => {
  let cluster: ProcessCluster;
  let directory = '';
  let skip: string | false = false;
  after(async () => {
    if (!skip) {
      await Promise.all(cluster.names.map((name) => cluster.kill(name)));
      unmount(directory);
    }
    await cluster.stop();
  });

  it('starts read-only and accepts writes once space is freed', async (context) => {
    cluster = new ProcessCluster({ nodes: 3, isDurable: true }, await freePorts(3));
    directory = cluster.directory('replica0');
    skip = whyNotMounted(directory);
    if (skip !== false) return context.skip(skip);
    await cluster.start();
    const consistency = 'ALL';
    const put = async (text: string) => {
      const client = cluster.client('replica1');
      await client.put('a', { kind: 'text', text }, { consistency }).finally(() => client.close());
    };
    await put('before');
    const ballast = join(directory, 'discarded-ballast');
    fill(ballast);
    await cluster.restart('replica0');
    assert.match(cluster.node('replica0').stderr, /the disk is full: this node serves reads/);
    await cluster.untilMet();
    await assert.rejects(put('refused'), { code: 'DISK_FULL' });
    const { value } = await cluster.client('replica0').get('a', { consistency });
    assert.deepEqual(value, { kind: 'text', text: 'before' });
    rmSync(ballast);
    await until('there is room', () =>
      put('after').then(
        () => true,
        () => false,
      ),
    );
  });
});

describe('a cluster whose disks are all full', async () => {
  const cluster = new ProcessCluster({ nodes: 3, isDurable: true }, await freePorts(3));
  const directories = cluster.names.map((name) => cluster.directory(name));
  const [skip = false] = directories.map((directory) => whyNotMounted(directory, 12));
  const temp = temporaryFolder();
  let client: QuorateClient;
  before(async () => {
    await cluster.start();
    client = await QuorateClient.connect(`quorate://${cluster.address('replica1')}`);
    await client.put('kept', 'value');
  });
  after(async () => {
    await client.close();
    await Promise.all(cluster.names.map((name) => cluster.kill(name)));
    directories.forEach(unmount);
    temp.remove();
    await cluster.stop();
  });
  const outcomeOf = (call: Promise<unknown>) =>
    call.then(
      () => 'ok',
      (error) => error.code,
    );
  const untilPutIs = (outcome: string) =>
    until(
      `a put is ${outcome}`,
      async () => (await outcomeOf(client.put('probe', 'x'))) === outcome,
    );

  it('deletes, with or without a condition, after another process took the space', {
    skip,
  }, async () => {
    const { version } = await client.put('conditional', 'x');
    await client.put('plain', 'x');
    for (const directory of directories) fill(join(directory, 'other'));
    await untilPutIs('DISK_FULL');
    await client.delete('plain');
    await client.delete('conditional', { ifVersion: version });
    assert.deepEqual(
      [await client.get('plain'), await client.get('conditional')],
      [undefined, undefined],
    );
    for (const directory of directories) rmSync(join(directory, 'other'));
    await untilPutIs('ok');
  });

  it('exports one instant', { skip }, async () => {
    for (const directory of directories) fill(join(directory, 'other'));
    await untilPutIs('DISK_FULL');
    const { code, stdout, stderr } = await runCli(['export', '-s', cluster.address('replica0')]);
    for (const directory of directories) rmSync(join(directory, 'other'));
    await untilPutIs('ok');
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^\{"key":"kept",.*"value":"value"/m);
    assert.match(stdout, /"oneInstant":true\}\}\n$/);
  });

  for (const [valueBytes, batchSize] of [
    [200_000, 1],
    [900, 100],
    [20_000, 8],
  ] as const) {
    it(`accepts writes again after values of ${valueBytes} bytes are deleted`, {
      skip,
    }, async () => {
      const batches: string[][] = [];
      for (let outcomes: string[] = []; !outcomes.includes('DISK_FULL');) {
        assert.ok(batches.length < 1_000, 'the disks fill up');
        const keys = Array.from(
          { length: batchSize },
          (_, n) => `${valueBytes}:${batches.length}:${n}`,
        );
        batches.push(keys);
        outcomes = await Promise.all(
          keys.map((key) => outcomeOf(client.put(key, 'x'.repeat(valueBytes)))),
        );
      }
      for (const keys of batches) await Promise.all(keys.map((key) => client.delete(key)));
      await untilPutIs('ok');
    });
  }

  it('returns the space to the file system with `quorate compact`', { skip }, async () => {
    const directory = cluster.directory('replica0');
    const file = join(directory, 'data.mdb');
    const compact = (...flags: string[]) => runCli(['compact', directory, '-o', 'json', ...flags]);
    assert.match((await compact()).stderr, /Stop the node first/);
    await cluster.kill('replica0');
    fill(join(directory, 'other'));
    assert.match((await compact()).stderr, /needs at least \d+ MiB.*No data was lost.*--temp-dir/);
    const { bytesBefore, bytesAfter } = JSON.parse((await compact('--temp-dir', temp.path)).stdout);
    assert.ok(bytesAfter < bytesBefore / 3, `${bytesBefore} became ${bytesAfter}`);

    // The state that an interruption leaves before the copy is moved back.
    const dataId = /"dataId":"(\w+)"/.exec(readFileSync(file, 'latin1'))?.[1];
    const copy = join(temp.path, `${dataId}.compacted`);
    copyFileSync(file, copy);
    rmSync(file);
    symlinkSync(copy, file);
    await compact();
    assert.deepEqual([lstatSync(file).isFile(), readdirSync(temp.path)], [true, []]);

    assert.ok(JSON.parse((await compact()).stdout).bytesAfter <= bytesAfter);
    await cluster.restart('replica0');
    const { value } = await cluster.client('replica0').get('kept', { consistency: 'ONE' });
    assert.deepEqual(value, { kind: 'text', text: 'value' });
  });
});

/** Fills the remaining disk space. */
function fill(path: string): void {
  const descriptor = openSync(path, 'w');
  try {
    for (let bytes = 64 * 1024; bytes >= 1;) {
      try {
        writeSync(descriptor, Buffer.alloc(bytes));
      } catch {
        bytes = Math.floor(bytes / 2);
      }
    }
  } finally {
    closeSync(descriptor);
  }
}
