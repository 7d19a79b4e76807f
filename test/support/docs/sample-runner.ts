import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { freePorts, temporaryFolder, until, writeReplicas } from '../processes.ts';
import { seededBytes } from '../seed.ts';
import { isShown, type Sample, type Step } from './page-samples.ts';
import { repositoryRoot as root } from './pages.ts';

const startsCluster = /^(npm start|quorate cluster)\b/;

export interface Printed {
  readonly code: number | null;
  readonly output: string;
}

/** Runs samples in a temporary checkout, against `npm start` on free ports. */
export class SampleRunner {
  readonly #folder = temporaryFolder();
  readonly #ports: readonly number[];
  readonly #cluster: ReturnType<typeof spawn>;
  #stdout = '';
  #stderr = '';
  readonly #compiled = new Map<Sample, string>();
  #lastCode = 0;

  /** @param flags additional flags of `npm start`. */
  constructor(ports: readonly number[], flags: readonly string[] = []) {
    this.#ports = ports;
    const { path } = this.#folder;
    writeReplicas(path, ports);
    for (const name of ['bin', 'dist', 'package.json', 'proto', 'scripts', 'src', 'third_party']) {
      symlinkSync(join(root, name), join(path, name));
    }
    writeFileSync(join(path, 'photo.jpg'), seededBytes(100_000));
    // Match the output of curl on a terminal.
    writeFileSync(join(path, '.curlrc'), 'no-progress-meter\n');
    const modules = join(path, 'node_modules');
    mkdirSync(join(modules, '.bin'), { recursive: true });
    symlinkSync(root, join(modules, 'quorate'));
    symlinkSync(join(root, 'bin', 'quorate.js'), join(modules, '.bin', 'quorate'));
    const hosts = ['express-rate-limit', 'express-session', 'keyv', 'node-cron', 'unstorage'];
    for (const name of ['@grpc', '@types', 'express', ...hosts]) {
      symlinkSync(join(root, 'node_modules', name), join(modules, name));
    }
    this.#cluster = this.#spawn('npm', ['start', '--', '--no-zookeeper', ...flags]);
    this.#cluster.stdout?.on('data', (chunk) => {
      this.#stdout += chunk;
    });
    this.#cluster.stderr?.on('data', (chunk) => {
      this.#stderr += chunk;
    });
  }

  /** Waits until `npm start` has said that the cluster is ready. */
  async ready(): Promise<void> {
    await until(
      () => `a cluster: ${this.#stderr}`,
      () => /^Type help/m.test(this.#stdout),
      60_000,
    );
  }

  /** Waits until the terminal of `npm start` shows a log line. */
  async untilLogged(shown: string): Promise<void> {
    await until(
      () => `the line "${shown}" in:\n${this.#stderr}`,
      () => this.#stderr.split('\n').some((line) => isShown(shown, line)),
    );
  }

  async stop(): Promise<void> {
    const ended = once(this.#cluster, 'close');
    this.#cluster.kill('SIGTERM');
    await ended;
    this.#folder.remove();
  }

  /** Type-checks and compiles all programs in one compiler run. */
  async compile(programs: readonly Sample[]): Promise<Printed> {
    // Replaces 8080, on which the programs that are web services listen.
    const [webPort] = await freePorts(1);
    const folder = join(this.#folder.path, 'programs');
    mkdirSync(folder);
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
    const files = programs.map((program, index) => {
      const file = `${index}.${program.language}`;
      const text = this.#toTestPorts(program.text);
      const listens = text.includes('.listen(8080');
      writeFileSync(join(folder, file), listens ? text.replaceAll('8080', `${webPort}`) : text);
      this.#compiled.set(program, join(folder, 'out', `${index}.js`));
      return file;
    });
    const checks = ['--strict', '--skipLibCheck', '--allowJs', '--checkJs', '--erasableSyntaxOnly'];
    const target = ['--module', 'nodenext', '--target', 'esnext', '--types', 'node'];
    const tsc = join(root, 'node_modules', '.bin', 'tsc');
    return this.#run(
      tsc,
      [...checks, ...target, '--outDir', 'out', '--ignoreConfig', ...files],
      folder,
    );
  }

  /** Runs a compiled program. */
  program(sample: Sample): Promise<Printed> {
    const file = this.#compiled.get(sample) ?? assert.fail('the program was not compiled');
    return this.#run(process.execPath, [file], this.#folder.path);
  }

  /** Runs a command of the shell, or types a line. */
  async step({ prompt, input }: Step): Promise<Printed> {
    if (prompt === '>') return this.#type(input);
    if (startsCluster.test(input))
      return { code: 0, output: this.#toDocumentedPorts(this.#stdout) };
    // Each step gets a new shell, so carry over `$?`.
    const script = `exec 2>&1; (exit ${this.#lastCode})\n${this.#toTestPorts(input)}`;
    const printed = await this.#run('sh', ['-c', script], this.#folder.path);
    this.#lastCode = printed.code ?? 1;
    return printed;
  }

  /** Types a line into the terminal of `npm start`, and waits until the nodes have noticed. */
  async #type(line: string): Promise<Printed> {
    const before = this.#stderr.length;
    this.#cluster.stdin?.write(`${line}\n`);
    const said = () =>
      this.#stderr
        .slice(before)
        .match(/^cluster: .*\n/gm)
        ?.join('') ?? '';
    await until(`an answer to ${line}`, () => said() !== '');
    const [word, node] = line.split(' ');
    if (word === 'restart')
      await until(`${node} runs`, () => /is ready again/.test(said()), 30_000);
    await until(`all see that ${line}`, () => this.#isSettled(word === 'kill' ? node : undefined));
    return { code: 0, output: this.#toDocumentedPorts(said()) };
  }

  /** Whether all running nodes see each other, none sees the dead one, and no write waits for a node. */
  async #isSettled(dead: string | undefined): Promise<boolean> {
    const running = this.#ports.filter((_, index) => `replica${index}` !== dead);
    const views = await Promise.all(
      running.map(async (port) => {
        const client = new NodeClient(`127.0.0.1:${port}`);
        const { nodes } = await client.describeCluster().finally(() => client.close());
        return nodes.every(
          ({ name, liveness, hintsWaiting }) =>
            (liveness === 'up') === (name !== dead) && (dead !== undefined || hintsWaiting === 0),
        );
      }),
    );
    return views.every(Boolean);
  }

  async #run(command: string, args: readonly string[], cwd: string): Promise<Printed> {
    const child = this.#spawn(command, args, cwd);
    child.stdin?.end();
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk) => {
        output += chunk;
      });
    }
    const [code] = (await once(child, 'close')) as [number | null];
    return { code, output: this.#toDocumentedPorts(output) };
  }

  #spawn(command: string, args: readonly string[], cwd = this.#folder.path) {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(QUORATE|NODE)_/.test(name),
    );
    const env = {
      ...Object.fromEntries(inherited),
      NO_COLOR: '1',
      CURL_HOME: this.#folder.path,
      // Samples omit npm's own output.
      npm_config_loglevel: 'silent',
      PATH: `${join(this.#folder.path, 'node_modules', '.bin')}:${process.env['PATH']}`,
    };
    return spawn(command, args, { cwd, env, stdio: 'pipe' });
  }

  #toTestPorts(text: string): string {
    return text.replace(/\b909([0-3])\b/g, (_, index) => String(this.#ports[Number(index)]));
  }

  #toDocumentedPorts(text: string): string {
    return this.#ports.reduce(
      (all, port, index) => all.replaceAll(String(port), `909${index}`),
      text,
    );
  }
}
