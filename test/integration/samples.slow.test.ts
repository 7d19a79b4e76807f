/**
 * Every sample of README.md and docs/ does what the page says. They run as they stand, in the order of
 * the pages, in a checkout with a cluster that `npm start` runs there, without ZooKeeper:
 *
 * - `ts` and `js` are whole programs. They are compiled with all checks, and print what the comments
 *   behind their `console.log(…);` say, one line each, or the block `text` that follows them.
 * - `console` has commands after `$ `, each followed by all that it prints. What follows `> ` is typed
 *   into the terminal of `npm start`, and the next line waits until the nodes have noticed.
 *
 * Versions, times, durations and the width of columns may differ, and `…` stands for whatever is left
 * out. The ports 9090 to 9093 are others here. Each other block needs a reason in `notRun`.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import {
  commentedOutput,
  isProgram,
  isShown,
  type Sample,
  type Step,
  samplesOf,
  steady,
  stepsOf,
} from '../support/page-samples.ts';
import { freePorts, temporaryFolder, until, writeReplicas } from '../support/processes.ts';

/** What does not run: the page, how the block begins, and why. */
const notRun: readonly (readonly [page: string, begins: string, reason: string])[] = [
  ['docs/guide.md', 'grpcurl -plaintext', 'needs grpcurl'],
  ['docs/guide.md', 'quorate replica replica2', 'needs another machine'],
  ['docs/containers.md', 'docker build', 'needs a container engine'],
  ['docs/containers.md', 'docker compose', 'needs a container engine'],
  ['docs/kubernetes.md', 'helm install', 'needs Kubernetes'],
  ['docs/kubernetes.md', 'for n in', 'needs Kubernetes'],
  ['docs/architecture.md', '   grpcurl', 'a picture'],
  ['docs/operations.md', 'copies: replica2', 'is a line of an answer'],
  ['docs/operations.md', 'copies: none', 'is another'],
  ['docs/operations.md', 'apt-get install libzookeeper-java', 'installs software'],
  ['docs/operations.md', 'replica0 10.0.0.1', 'is a replicas file'],
  ['docs/operations.md', 'cd /var/lib/quorate', 'needs machines with systemd'],
  ['docs/operations.md', 'scheme: https', 'is a part of a settings file'],
  ['docs/recipes.md', 'UPDATE report', 'needs an SQL database'],
  ['docs/http.md', 'const changes = new EventSource', 'needs a browser'],
  ['docs/client.md', 'pip install grpcio-tools', 'installs software'],
  ['docs/client.md', 'import queue', 'needs Python with grpcio'],
  ['docs/operations.md', 'quorate replica replica4 --join', 'needs another machine'],
  ['docs/operations.md', '$ quorate replica replica4 --join', 'needs another machine as well'],
  ['docs/operations.md', '$ quorate ring join', 'needs nodes that keep their data'],
  ['docs/operations.md', '$ quorate ring move', 'needs such nodes'],
  ['docs/operations.md', '$ quorate ring leave', 'needs such nodes too'],
  ['docs/operations.md', '$ quorate ring balance', 'needs an uneven load'],
  [
    'docs/security.md',
    'quorate replica replica0 9090 replicas.txt BOTH --certificate replica0.pem\n',
    'needs another machine',
  ],
  [
    'docs/security.md',
    'quorate replica replica0 9090 replicas.txt BOTH --certificate replica0.pem --users',
    'needs another machine',
  ],
  ['docs/security.md', 'export QUORATE_CERTIFICATE', 'needs a cluster with TLS'],
  ['docs/security.md', 'await QuorateClient.connect', 'needs a cluster with TLS'],
  ['docs/security.md', 'role shop', 'is a users file'],
  ['docs/security.md', '{"level"', 'is a line of a log'],
];

/** Another test follows it word for word, on machines of its own. */
const followedElsewhere = 'docs/three-machines.md';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const tsc = join(root, 'node_modules', '.bin', 'tsc');
const pages = [
  'README.md',
  ...readdirSync(join(root, 'docs'), { recursive: true }).map((name) => `docs/${name}`),
]
  .filter((path) => path.endsWith('.md') && path !== followedElsewhere)
  .map((path) => ({ path, samples: samplesOf(readFileSync(join(root, path), 'utf8')) }));

const startsCluster = /^(npm start|quorate cluster)\b/;
const reasonOf = (page: string, { text }: Sample) =>
  notRun.find(([path, begins]) => path === page && text.startsWith(begins));

interface Printed {
  readonly code: number | null;
  readonly output: string;
}

/** A checkout with a running cluster, as somebody has it who reads a page. */
class Reader {
  readonly #folder = temporaryFolder();
  readonly #ports: readonly number[];
  readonly #cluster: ReturnType<typeof spawn>;
  #printed = '';
  #said = '';
  #programs = 0;
  #lastCode = 0;

  constructor(ports: readonly number[]) {
    this.#ports = ports;
    const { path } = this.#folder;
    writeReplicas(path, ports);
    for (const name of ['bin', 'dist', 'package.json', 'proto', 'scripts', 'src', 'third_party']) {
      symlinkSync(join(root, name), join(path, name));
    }
    writeFileSync(join(path, 'photo.jpg'), randomBytes(100_000));
    // Into a terminal curl writes no progress either.
    writeFileSync(join(path, '.curlrc'), 'no-progress-meter\n');
    const modules = join(path, 'node_modules');
    mkdirSync(join(modules, '.bin'), { recursive: true });
    symlinkSync(root, join(modules, 'quorate'));
    symlinkSync(join(root, 'bin', 'quorate.js'), join(modules, '.bin', 'quorate'));
    symlinkSync(join(root, 'node_modules', '.bin', 'buf'), join(modules, '.bin', 'buf'));
    for (const name of ['@grpc', '@types']) {
      symlinkSync(join(root, 'node_modules', name), join(modules, name));
    }
    this.#cluster = this.#spawn('npm', ['start', '--', '--no-zookeeper']);
    this.#cluster.stdout?.on('data', (chunk) => {
      this.#printed += chunk;
    });
    this.#cluster.stderr?.on('data', (chunk) => {
      this.#said += chunk;
    });
  }

  /** Waits until `npm start` has said that the cluster is ready. */
  async ready(): Promise<void> {
    await until(
      () => `a cluster: ${this.#said}`,
      () => /^Type help/m.test(this.#printed),
      60_000,
    );
  }

  async stop(): Promise<void> {
    const ended = once(this.#cluster, 'close');
    this.#cluster.kill('SIGTERM');
    await ended;
    this.#folder.remove();
  }

  /** Compiles and runs a program. */
  async program({ language, text }: Sample): Promise<Printed> {
    const folder = join(this.#folder.path, `program-${this.#programs++}`);
    mkdirSync(folder);
    const file = join(folder, `program.${language}`);
    writeFileSync(file, this.#here(text));
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
    const flags = [
      '--strict',
      '--skipLibCheck',
      '--allowJs',
      '--checkJs',
      '--types',
      'node',
      '--outDir',
      'out',
    ];
    const modern = ['--module', 'nodenext', '--target', 'esnext', '--erasableSyntaxOnly'];
    const compiled = await this.#run(tsc, [...flags, ...modern, '--ignoreConfig', file], folder);
    if (compiled.code !== 0) return compiled;
    return this.#run(process.execPath, [join(folder, 'out', 'program.js')], folder);
  }

  /** Runs a command of the shell, or types a line. */
  async step({ prompt, input }: Step): Promise<Printed> {
    if (prompt === '>') return this.#type(input);
    if (startsCluster.test(input)) return { code: 0, output: this.#there(this.#printed) };
    // The shell is a new one, but knows how the last command ended.
    const script = `exec 2>&1; (exit ${this.#lastCode})\n${this.#here(input)}`;
    const printed = await this.#run('sh', ['-c', script], this.#folder.path);
    this.#lastCode = printed.code ?? 1;
    return printed;
  }

  /** Types a line into the terminal of `npm start`, and waits until the nodes have noticed. */
  async #type(line: string): Promise<Printed> {
    const before = this.#said.length;
    this.#cluster.stdin?.write(`${line}\n`);
    const said = () =>
      this.#said
        .slice(before)
        .match(/^cluster: .*\n/gm)
        ?.join('') ?? '';
    await until(`an answer to ${line}`, () => said() !== '');
    const [word, node] = line.split(' ');
    if (word === 'restart')
      await until(`${node} runs`, () => /is ready again/.test(said()), 30_000);
    await until(`all see that ${line}`, () => this.#isSettled(word === 'kill' ? node : undefined));
    return { code: 0, output: this.#there(said()) };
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
    return { code, output: this.#there(output) };
  }

  #spawn(command: string, args: readonly string[], cwd = this.#folder.path) {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(QUORATE|NODE)_/.test(name),
    );
    const env = {
      ...Object.fromEntries(inherited),
      NO_COLOR: '1',
      CURL_HOME: this.#folder.path,
      // What npm itself prints is not shown either.
      npm_config_loglevel: 'silent',
      PATH: `${join(this.#folder.path, 'node_modules', '.bin')}:${process.env['PATH']}`,
    };
    return spawn(command, args, { cwd, env, stdio: 'pipe' });
  }

  /** A text of the page with the ports that the nodes have here. */
  #here(text: string): string {
    return text.replace(/\b909([0-3])\b/g, (_, index) => String(this.#ports[Number(index)]));
  }

  /** What was printed here with the ports of the page. */
  #there(text: string): string {
    return this.#ports.reduce(
      (all, port, index) => all.replaceAll(String(port), `909${index}`),
      text,
    );
  }
}

function assertShown(shown: string, { output }: Printed): void {
  if (!isShown(shown, output)) assert.equal(steady(output), steady(shown));
}

describe('the samples of the pages', () => {
  let reader: Reader;
  before(async () => {
    reader = new Reader(await freePorts(4));
    await reader.ready();
  });
  after(() => reader.stop());

  for (const { path, samples } of pages) {
    for (const [index, sample] of samples.entries()) {
      const isOutput = samples[index - 1]?.shownBelow !== undefined;
      if (isOutput || reasonOf(path, sample) !== undefined) continue;
      it(`print what they show: ${path}:${sample.line}`, () => check(reader, sample));
    }
  }
});

async function check(reader: Reader, sample: Sample): Promise<void> {
  const { language, text, shownBelow } = sample;
  if (isProgram(language)) {
    const printed = await reader.program(sample);
    assertShown(shownBelow ?? commentedOutput(text), printed);
    assert.equal(printed.code, 0);
  } else if (language === 'console') {
    for (const step of stepsOf(text)) assertShown(step.shown, await reader.step(step));
  } else {
    assert.fail(`"${language}" does not run: write ts, js or console, or a reason in notRun`);
  }
}

describe('what does not run', () => {
  for (const [page, begins, reason] of notRun) {
    it(`is still there: ${page}, ${reason}`, () => {
      const found = pages.find(({ path }) => path === page)?.samples ?? [];
      assert.equal(found.filter(({ text }) => text.startsWith(begins)).length, 1);
    });
  }
});

describe('a sample', () => {
  it('is found wherever a fence begins one, with the output that follows a program', () => {
    const page =
      '```ts\na\n```\n\n```text\nb\n```\n- c\n\n  ~~~ console x\n  d\n  ~~~\n```text\ne\n```\n';
    assert.deepEqual(
      samplesOf(page).map(({ line, language, shownBelow }) => [line, language, shownBelow]),
      [
        [1, 'ts', 'b\n'],
        [5, 'text', undefined],
        [10, 'console', undefined],
        [13, 'text', undefined],
      ],
    );
  });

  it('fails for output that is another, missing or not shown', () => {
    const printed = 'stored at 01a2832cee700000-replica0\nafter  3.0 ms\n';
    assert.ok(isShown('stored at 01a2832c5ce30000-replica1\nafter 12.5 ms', printed));
    assert.ok(isShown('stored …\nafter …', printed));
    for (const shown of ['', 'stored at 01a2832cee700000-replica0', 'stored …\nbefore …', '.*']) {
      assert.ok(!isShown(shown, printed), shown);
    }
  });
});
