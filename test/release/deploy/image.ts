/**
 * Follows the Dockerfile without a container engine. Each stage is a folder, and the host's Node.js
 * stands in for the base image. An instruction that is not modelled here is an error.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chownSync, cpSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkout } from '../../support/cli/installation.ts';

export interface Image {
  readonly root: string;
  readonly env: Record<string, string>;
  uid: number;
  workdir: string;
  readonly commands: Partial<Record<'ENTRYPOINT' | 'CMD' | 'HEALTHCHECK', string[]>>;
}

function linesOf(file: string): readonly string[] {
  const text = readFileSync(join(checkout, file), 'utf8').replaceAll('\\\n', '');
  return text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
}

/** Builds the stages below `folder` and returns the last. */
export function buildImage(folder: string): Image {
  const [everything, ...allowed] = linesOf('.dockerignore');
  assert.equal(everything, '*');
  for (const path of allowed.map((line) => line.slice('!'.length))) {
    cpSync(join(checkout, path), join(folder, 'context', path), { recursive: true });
  }
  // As in a checkout made under umask 077.
  execFileSync('chmod', ['-R', 'go=', join(folder, 'context')]);
  let stage: Image | undefined;
  for (const line of linesOf('Dockerfile')) {
    process.stdout.write(`${line}\n`);
    const [instruction = '', ...words] = line.split(/ +/);
    if (instruction === 'FROM') {
      const env = { PATH: `${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin` };
      stage = { root: join(folder, words[2] ?? 'image'), env, uid: 0, workdir: '/', commands: {} };
    } else if (stage !== undefined) apply(stage, instruction, words);
  }
  return stage ?? assert.fail('the Dockerfile has no stage');
}

function apply(stage: Image, instruction: string, words: readonly string[]): void {
  const text = words.join(' ');
  switch (instruction) {
    case 'USER':
      stage.uid = Number.parseInt(text, 10);
      break;
    case 'WORKDIR':
      stage.workdir = text;
      break;
    case 'ENV':
      for (const [name = '', value = ''] of words.map((word) => word.split('='))) {
        stage.env[name] = value.replace(/\$\{(\w+)\}/g, (_, used) => stage.env[used] ?? '');
      }
      break;
    case 'COPY':
      copy(stage, words);
      break;
    case 'RUN':
      run(stage, text);
      break;
    case 'ENTRYPOINT':
    case 'CMD':
    case 'HEALTHCHECK':
      stage.commands[instruction] = JSON.parse(text.slice(text.indexOf('[')));
      break;
    default:
      assert.match(instruction, /^(LABEL|VOLUME|EXPOSE)$/);
  }
}

function copy({ root }: Image, words: readonly string[]): void {
  const flag = (name: string) => words.find((word) => word.startsWith(`--${name}=`))?.split('=')[1];
  const sources = words.filter((word) => !word.startsWith('--'));
  const target = join(root, sources.pop() ?? '');
  for (const source of sources) {
    const from = join(root, '..', flag('from') ?? 'context', source);
    const to = target.endsWith('/') ? join(target, source) : target;
    cpSync(from, to, { recursive: true, verbatimSymlinks: true });
  }
  execFileSync('chown', ['-hR', flag('chown') ?? '0:0', target]);
}

function run({ root, uid, workdir, env }: Image, script: string): void {
  assert.ok(uid > 0, 'build steps must not run as root');
  const home = join(root, 'home');
  mkdirSync(home, { recursive: true });
  chownSync(home, uid, uid);
  const network = Object.entries(process.env).filter(([name]) =>
    /^(NODE_EXTRA_CA_CERTS|npm_config_registry|(https?|no)_proxy)$/i.test(name),
  );
  execFileSync('sh', ['-c', script], {
    cwd: join(root, workdir),
    env: { ...Object.fromEntries(network), ...env, HOME: home },
    uid,
    gid: uid,
    stdio: 'inherit',
  });
}
