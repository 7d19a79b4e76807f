/** Tests the Python, Go and OpenTelemetry examples. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after, it } from 'node:test';
import { latestRelease, releaseClient } from '../../compatibility/upgrade/release-build.ts';
import { checkout, outputOf } from '../../support/cli/installation.ts';
import { samplesOf } from '../../support/docs/page-samples.ts';
import { startCluster, temporaryFolder } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { readArguments } from '../read-arguments.ts';
import { checkFailover } from './failover.ts';
import type { ProgramCommand } from './jobs-program.ts';
import { checkContention } from './lock-contention.ts';
import { checkFreezes } from './lock-freezes.ts';
import { checkPipeline } from './pipeline.ts';
import { checkMistakes, checkSecuredFailover } from './security.ts';
import { checkTransfer } from './transfer.ts';

readArguments(`npm run test:release -- examples: tests the examples that download their own dependencies

Needs Python, Go and access to their package registries and to npm's.
`);

const folder = temporaryFolder();
after(() => folder.remove());

/** Runs `prepare` for the first test that needs its result. */
function lazily<T>(prepare: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= prepare());
}

const python = lazily(async () => {
  const cwd = join(checkout, 'examples/python');
  const environment = join(folder.path, 'venv');
  const program = join(environment, 'bin/python');
  process.stderr.write('Installing the Python dependencies...\n');
  await outputOf(cwd, ['python3', '-m', 'venv', environment]);
  await outputOf(cwd, [program, '-m', 'pip', 'install', '--no-compile', '-r', 'requirements.txt']);
  const flags = ['-I../../proto', '-I../../third_party', '--python_out=.', '--grpc_python_out=.'];
  const files = ['quorate/v1/key_value.proto', 'quorate/v1/lock.proto'];
  await outputOf(cwd, [program, '-m', 'grpc_tools.protoc', ...flags, ...files]);
  const command = (script: string) => ({ program, args: [script], cwd });
  return {
    program,
    cwd,
    jobs: command('jobs.py'),
    lock: command('hold.py'),
    transfer: command('transfer.py'),
  };
});

const go = lazily(async () => {
  const cwd = join(checkout, 'examples/go');
  process.stderr.write('Building the Go examples; the first build can take minutes...\n');
  await outputOf(cwd, ['go', 'generate']);
  await outputOf(cwd, ['go', 'build', '-o', folder.path, './...']);
  const command = (name: string) => ({ program: join(folder.path, name), args: [], cwd });
  return { jobs: command('quorate-example'), lock: command('lock'), pipeline: command('pipeline') };
});

function typescriptLock(client: URL): ProgramCommand {
  const args = [join(import.meta.dirname, 'hold-main.js'), client.href];
  return { program: process.execPath, args, cwd: checkout };
}

for (const [language, examples] of Object.entries({ Python: python, Go: go })) {
  it(`${language} survives killed nodes without applying a write twice`, async (context) =>
    checkFailover(context, (await examples()).jobs));

  it(`${language} keeps a lock while a node is frozen, and loses it while frozen itself`, async (context) =>
    checkFreezes(context, (await examples()).lock));

  it(
    `${language} uses three secured nodes while one is killed`,
    { skip: skipWithoutLinux },
    async (context) => checkSecuredFailover(context, await examples()),
  );

  it(
    `${language} names the cause of a wrong security setting`,
    { skip: skipWithoutLinux },
    async (context) => checkMistakes(context, await examples()),
  );
}

it('the Python program in docs/develop/grpc.md prints the output in its last comment', async (context) => {
  const samples = samplesOf(readFileSync(join(checkout, 'docs/develop/grpc.md'), 'utf8'));
  const [sample, ...others] = samples.filter(({ language }) => language === 'python');
  assert.ok(sample !== undefined && others.length === 0, 'expected exactly one Python block');
  const { program, cwd } = await python();
  const cluster = await startCluster({ nodes: 3 });
  context.after(() => cluster.stop());
  const source = sample.text.replace(/localhost:909(\d)/g, (_, index) =>
    cluster.address(`replica${index}`),
  );
  assert.equal(await outputOf(cwd, [program, '-c', source]), /# (.*)\n$/.exec(sample.text)?.[1]);
});

it('Python transfers money exactly once while coordinators are killed', async (context) =>
  checkTransfer(context, (await python()).transfer));

it('Python greenlets take turns with a lock under gevent', async (context) => {
  const { program, cwd } = await python();
  await outputOf(cwd, [program, '-m', 'pip', 'install', '--no-compile', 'gevent==26.9.0']);
  const cluster = await startCluster({ nodes: 1 });
  context.after(() => cluster.stop());
  const source = `
import faulthandler
faulthandler.dump_traceback_later(60, exit=True)
from gevent import joinall, monkey, sleep, spawn
monkey.patch_all()
from cluster import connect
from lock import lock
from quorate.v1.lock_pb2_grpc import LockServiceStub

locks = LockServiceStub(connect(["${cluster.address('replica0')}"]))
def work():
    with lock(locks, "report", ttl=30):
        print("(", end="")
        sleep(0.05)
        print(")", end="")
joinall([spawn(work) for _ in range(3)], raise_error=True)
`;
  assert.equal(await outputOf(cwd, [program, '-c', source]), '()()()');
});

it('Go passes its unit tests', async () => {
  await go();
  await outputOf(join(checkout, 'examples/go'), ['go', 'test', './lock']);
});

it('Go resends the pipelined calls that a stopping node did not execute', async (context) =>
  checkPipeline(context, (await go()).pipeline, 'SIGTERM'));

it('Go reports the pipelined calls that a killed node left unanswered', async (context) =>
  checkPipeline(context, (await go()).pipeline, 'SIGKILL'));

it('Python, Go and two TypeScript releases contend for one lock while nodes are killed', async (context) => {
  await checkContention(context, {
    Python: (await python()).lock,
    Go: (await go()).lock,
    TypeScript: typescriptLock(new URL('../../../src/client/index.js', import.meta.url)),
    [latestRelease]: typescriptLock(releaseClient(latestRelease)),
  });
});

it('OpenTelemetry records client calls as spans', async () => {
  const source = join(checkout, 'examples/opentelemetry');
  const cwd = join(folder.path, 'opentelemetry');
  for (const name of ['src', 'package.json', 'tsconfig.json']) {
    cpSync(join(source, name), join(cwd, name), { recursive: true });
  }
  const { dependencies, devDependencies } = JSON.parse(
    readFileSync(join(cwd, 'package.json'), 'utf8'),
  );
  const packages = Object.entries({ ...dependencies, ...devDependencies })
    .filter(([name]) => name.startsWith('@opentelemetry/'))
    .map(([name, version]) => `${name}@${version}`);
  process.stderr.write('Installing OpenTelemetry...\n');
  await outputOf(folder.path, ['npm', 'install', '--prefix=.', '--no-audit', ...packages]);
  symlinkSync(checkout, join(folder.path, 'node_modules/quorate'));
  symlinkSync(join(checkout, 'node_modules/@types'), join(folder.path, 'node_modules/@types'));
  await outputOf(cwd, [join(checkout, 'node_modules/.bin/tsc')]);
  const args = ['--test', '--test-reporter=tap', 'dist/trace-quorate.test.js'];
  assert.match(await outputOf(cwd, [process.execPath, ...args]), /^# pass 3$/m);
});
