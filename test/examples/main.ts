/** `npm run test:examples`: tests the examples that download their own dependencies. Needs Python and Go. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after, it } from 'node:test';
import { checkout, outputOf } from '../support/installation.ts';
import { temporaryFolder } from '../support/processes.ts';
import { checkFailover } from './failover.ts';

const folder = temporaryFolder();
after(() => folder.remove());

it('Python survives killed nodes without applying a write twice', async (context) => {
  const cwd = join(checkout, 'examples/python');
  const environment = join(folder.path, 'venv');
  const program = join(environment, 'bin/python');
  process.stderr.write('Installing the Python dependencies...\n');
  await outputOf(cwd, ['python3', '-m', 'venv', environment]);
  await outputOf(cwd, [program, '-m', 'pip', 'install', '--no-compile', '-r', 'requirements.txt']);
  const flags = ['-I../../proto', '-I../../third_party', '--python_out=.', '--grpc_python_out=.'];
  await outputOf(cwd, [program, '-m', 'grpc_tools.protoc', ...flags, 'quorate/v1/key_value.proto']);
  await checkFailover(context, { program, args: ['jobs.py'], cwd });
});

it('Go survives killed nodes without applying a write twice', async (context) => {
  const cwd = join(checkout, 'examples/go');
  const program = join(folder.path, 'jobs');
  process.stderr.write('Building the Go example; the first build can take minutes...\n');
  await outputOf(cwd, ['go', 'generate']);
  await outputOf(cwd, ['go', 'build', '-o', program]);
  await checkFailover(context, { program, args: [], cwd });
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
