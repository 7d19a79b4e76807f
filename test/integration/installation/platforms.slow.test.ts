/** Platforms on which a native module cannot be loaded, emulated by a preloaded script. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { compactDirectory } from '../../../src/server/storage/directory/compaction.ts';
import {
  type CliProcess,
  freePorts,
  runCli,
  startNode,
  temporaryFolder,
  writeReplicas,
} from '../../support/processes.ts';

const folder = temporaryFolder();
after(folder.remove);

function withoutModule(name: string, message: string) {
  const preload = join(folder.path, `${name}.cjs`);
  writeFileSync(
    preload,
    `const { dlopen } = process;
    process.dlopen = (module, path, ...rest) => {
      if (!path.includes('/${name}')) return dlopen(module, path, ...rest);
      throw Object.assign(new Error(${JSON.stringify(message)}), { code: 'ERR_DLOPEN_FAILED' });
    };`,
  );
  return { cwd: folder.path, env: { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` } };
}

describe('an old glibc', () => {
  const options = withoutModule('lmdb', "/lib64/libc.so.6: version `GLIBC_2.33' not found");

  it('stops a node with the minimum version, before it creates any file', async () => {
    const ports = await freePorts(1);
    const words = ['replica0', `${ports[0]}`, writeReplicas(folder.path, ports), '--data-dir=new'];
    const { code, stderr } = await runCli(['replica', ...words], options);
    assert.equal(code, 2, stderr);
    assert.match(stderr, /^quorate: .*needs glibc 2\.34 or later.*\n$/);
    assert.ok(!existsSync(join(folder.path, 'new')));
  });
});

it('replaces a users file and keeps its mode without the addon that copies ACLs', async () => {
  const path = join(folder.path, 'users.txt');
  writeFileSync(path, 'user ops admin\nuser bob admin\n', { mode: 0o600 });
  const options = withoutModule('fs-native-extensions', 'no build for musl');
  const { code, stderr } = await runCli(['user', 'remove', 'bob'], options);
  assert.equal(code, 0, stderr);
  assert.equal(statSync(path).mode & 0o777, 0o600);
});

describe('compaction without kernel locks', () => {
  const options = withoutModule('fs-native-extensions', 'no build for musl');
  const directory = join(folder.path, 'data');
  const inode = () => statSync(join(directory, 'data.mdb')).ino;
  let node: CliProcess;

  /** The pid of a process in another container means nothing here, so the holder looks dead. */
  function holdFromContainer(generation: number): void {
    const path = join(directory, 'lock', String(generation));
    rmSync(path, { force: true });
    symlinkSync('99999999/', path);
  }

  before(async () => {
    const [port = 0] = await freePorts(1);
    const replicasFile = writeReplicas(folder.path, [port]);
    const args = [`--data-dir=${directory}`];
    node = await startNode({ ...options, name: 'replica0', port, replicasFile, args });
    holdFromContainer(1);
  });
  after(() => node.kill());

  it('is refused under a live node in another container', async () => {
    const { code, stderr } = await runCli(['compact', directory], options);
    assert.equal(code, 2, stderr);
    assert.match(stderr, /a process in another container is using it/);
  });

  it('succeeds after that node has crashed', async () => {
    await node.kill();
    const { code, stderr } = await runCli(['compact', directory], options);
    assert.equal(code, 0, stderr);
  });

  it('keeps the original file if a node starts during the copy', async () => {
    const original = [inode(), readdirSync(directory)];
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    await assert.rejects(
      compactDirectory(components, directory, { onProgress: () => holdFromContainer(100) }),
      /another process started to use it/,
    );
    assert.deepEqual([inode(), readdirSync(directory)], original);
  });
});
