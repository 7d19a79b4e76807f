/** The build scripts and the `quorate` launcher in a checkout without sources, with a stub for npm. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { transform } from 'esbuild';
import { programVersion } from '../../../src/server/process/program-version.ts';
import { checkout, execute, outputOf } from '../../support/cli/installation.ts';
import { temporaryFolder, until } from '../../support/processes.ts';

const versionModules = ['program', 'built'].map(
  (name) => `dist/src/server/process/${name}-version.js`,
);

function createCheckout(context: TestContext, files: Record<string, string> = {}) {
  const { path, remove } = temporaryFolder();
  context.after(remove);
  for (const name of ['bin', 'scripts', ...versionModules])
    cpSync(join(checkout, name), join(path, name), { recursive: true });
  const contents = {
    'package.json': '{ "type": "module", "version": "99.0.0" }',
    'package-lock.json': '{ "packages": {} }',
    'tsconfig.json': '{}',
    'npm-cli.js': 'process.exit(1);',
    'preload.cjs': '',
    'dist/src/cli/main.js': `import { programVersion } from '../server/process/program-version.js';
      console.log(programVersion());`,
    ...files,
  };
  for (const [name, text] of Object.entries(contents)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), text);
  }
  const env = { npm_execpath: join(path, 'npm-cli.js') };
  const run = (...args: string[]) =>
    execute(path, [process.execPath, '--require', './preload.cjs', ...args], env);
  return { path, env, run };
}

const onNode = (version: string) => ({
  'preload.cjs': `Object.defineProperty(process.versions, 'node', { value: '${version}' });`,
});

describe('the build', () => {
  it('takes over the lock of a process that has ended', async (context) => {
    const { run } = createCheckout(context, { 'dist/.lock': '99999999' });
    assert.match((await run('scripts/prepare.js')).stderr, /^Installing dependencies/);
  });

  for (const text of ['', '\n', '0', '-1', '\0\0\0\0', 'garbage']) {
    it(`takes over an old lock that contains ${JSON.stringify(text)}`, async (context) => {
      const { path, env } = createCheckout(context, { 'dist/.lock': text });
      utimesSync(join(path, 'dist/.lock'), 0, 0);
      const options = { cwd: path, env, encoding: 'utf8', timeout: 10_000 } as const;
      const { stderr } = spawnSync(process.execPath, ['scripts/prepare.js'], options);
      assert.match(stderr, /^Installing dependencies/);
    });
  }

  it('gives the creator of an empty lock time to write its ID', async (context) => {
    const preload = `require('node:fs').writeFileSync('dist/.lock', '');`;
    const { path, env } = createCheckout(context, { 'preload.cjs': preload });
    const args = ['--require', './preload.cjs', 'scripts/prepare.js'];
    const options = { cwd: path, env, encoding: 'utf8', timeout: 10_000 } as const;
    const { stderr } = spawnSync(process.execPath, args, options);
    assert.match(stderr, /^Waiting for another build.*\nInstalling dependencies/);
  });

  for (const flags of [[], ['--preserve-symlinks-main']]) {
    it(`runs as "${['node', ...flags].join(' ')}" through a symbolic link`, async (context) => {
      const { path, run } = createCheckout(context);
      symlinkSync('scripts', join(path, 'link'));
      assert.match((await run(...flags, 'link/prepare.js')).stderr, /^Installing dependencies/);
    });
  }

  const holders = {
    'another process': process.pid,
    'its own ID in another container': 'process.pid',
  };
  for (const [holder, id] of Object.entries(holders)) {
    it(`names a lock of ${holder}, and continues once it is deleted`, async (context) => {
      const preload = `require('node:fs').writeFileSync('dist/.lock', String(${id}));`;
      const { path, env } = createCheckout(context, { 'preload.cjs': preload });
      const args = ['--require', './preload.cjs', 'scripts/prepare.js'];
      const child = spawn(process.execPath, args, { cwd: path, env });
      context.after(() => child.kill());
      let stderr = '';
      child.stderr.on('data', (text) => {
        stderr += text;
      });
      await until('the build waits', () => stderr.endsWith('\n'), 60_000);
      rmSync(/^Waiting .* delete (.*)\n$/.exec(stderr)?.[1] ?? assert.fail(stderr));
      await once(child, 'close');
      assert.match(stderr, /Installing dependencies/);
    });
  }

  for (const [state, text] of Object.entries({ cut: '{ "pack', empty: '{ "packages": {} }' })) {
    it(`names the remedy for a broken installation whose index is ${state}`, async (context) => {
      const { run } = createCheckout(context, { 'node_modules/.package-lock.json': text });
      const { code, stderr } = await run('scripts/prepare.js');
      assert.equal(code, 1);
      assert.match(stderr, /cannot build: .*\nDelete .*node_modules.*\n$/);
    });
  }
});

describe('the reported version', () => {
  it('is that of the build, even if package.json is newer', async (context) => {
    const { stdout } = await createCheckout(context).run('bin/quorate.js');
    assert.equal(stdout, `${programVersion()}\n`);
  });
});

describe('the launcher', () => {
  const dependency = {
    'node_modules/dependency/package.json': '{ "type": "module", "exports": "./main.js" }',
    'node_modules/dependency/main.js': '',
  };

  it('recognizes an import that fails for lack of file descriptors', (context) => {
    const main = `import { openSync } from 'node:fs';
      try { for (;;) openSync('/dev/null'); } catch {}
      await import('dependency');`;
    const { path } = createCheckout(context, { ...dependency, 'dist/src/cli/main.js': main });
    const limited = ['-c', 'ulimit -n 64 && exec "$0" bin/quorate.js', process.execPath];
    const { stderr } = spawnSync('sh', limited, { cwd: path, encoding: 'utf8' });
    assert.match(stderr, /^quorate: the open file limit is too low/);
  });

  it('fails if the command never finishes', async (context) => {
    const main = 'await new Promise(() => {});';
    const { run } = createCheckout(context, { 'dist/src/cli/main.js': main });
    assert.equal((await run('bin/quorate.js')).code, 13);
  });

  it('does not blame the open file limit for a missing package', async (context) => {
    const { run } = createCheckout(context, { 'dist/src/cli/main.js': `import 'dependency';` });
    assert.match((await run('bin/quorate.js')).stderr, /ERR_MODULE_NOT_FOUND/);
  });
});

describe('an unsupported Node.js', () => {
  it('is detected before each npm script loads', () => {
    const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
    for (const script of Object.values<string>(scripts))
      assert.match(script, /^node scripts\/require-(node|posix)\.js && /);
  });

  it('is refused by each entry point of the library', async () => {
    const { exports } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
    const paths = Object.values<Record<string, string>>(exports)
      .filter((entry) => typeof entry === 'object')
      .flatMap(Object.values);
    const script = `${onNode('24.21.0')['preload.cjs']}
      for (const path of ${JSON.stringify(paths)})
        require('node:assert').throws(() => require(path), /Node.js 24.21.0 .* 26 or later/, path);`;
    await outputOf(checkout, [process.execPath, '--eval', script]);
  });

  it('can parse the files that check its version', async () => {
    // esbuild does not know that the ES modules of Node.js 12.22 have these features.
    const supported = { 'dynamic-import': true, 'import-meta': true };
    for (const file of ['scripts/require-node.js', 'scripts/require-posix.js', 'bin/quorate.js']) {
      const source = readFileSync(join(checkout, file), 'utf8');
      const compile = async (target: string) =>
        (await transform(source, { target, supported })).code;
      assert.equal(await compile('node12.22'), await compile('esnext'));
    }
  });

  for (const script of ['scripts/require-posix.js', 'scripts/prepare.js', 'bin/quorate.js']) {
    it(`stops ${script} with the supported versions`, async (context) => {
      const files = { ...onNode('24.21.0'), 'node_modules/.package-lock.json': '' };
      const { code, stderr } = await createCheckout(context, files).run(script);
      assert.equal(code, 2);
      assert.match(stderr, /^quorate: Node\.js 24\.21\.0 .* 26 or later\.\n$/);
    });
  }
});
