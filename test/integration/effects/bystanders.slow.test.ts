/**
 * Runs adapters, client methods and commands among other owners' keys and files with similar names.
 * Those keys must keep their value, version and expiry, and those files their content and mode.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, it } from 'node:test';
import { freePorts, startNode, writeReplicas } from '../../support/processes.ts';
import {
  adapters,
  ambiguousNames,
  commandOwnership,
  methodKeys,
  nodeFiles,
  type Scenario,
  succeed,
} from './bystander-scenarios.ts';
import { type Fixture, filesIn, observe, prepare, useNodes } from './observed-node.ts';
import {
  clientCalls,
  commandArguments,
  rowOf,
  writingCommands,
  writingMethods,
} from './writing-operations.ts';

const manifest = JSON.parse(
  readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8'),
);
const otherExports = ['.', './client', './grpc', './testing', './package.json'];

function matches(patterns: readonly string[], name: string): boolean {
  return patterns.some((pattern) => {
    const [start = '', end] = pattern.split('*');
    return end === undefined ? name === start : name.startsWith(start) && name.endsWith(end);
  });
}

/** The names that a wrong bound, a lost prefix or separator, or a temporary copy would reach. */
function namesNear(pattern: string): string[] {
  const name = pattern.replace(/\/?\*/, '');
  const stem = name.slice(0, -1);
  const successor = stem + String.fromCharCode(name.charCodeAt(stem.length) + 1);
  const suffixed = ['2', ':2', '.partial', '.new', '.tmp', '.bak'].map((suffix) => name + suffix);
  return [
    stem,
    `${stem}s:1`,
    successor,
    `my${name}`,
    name.replace(/^\w+:/, ''),
    ...suffixed,
  ].filter((near) => near !== '' && near !== name);
}

async function check(fixture: Fixture, scenario: Scenario): Promise<void> {
  const { client, key, folder } = fixture;
  const { files = [], value = '1' } = scenario;
  const keys = (scenario.keys ?? []).map((pattern) => pattern.replace('KEY', key));
  const near = new Set([key, `${key}:a`, `${key}:b`, ...keys.flatMap(namesNear)]);
  const others = [...near].filter((name) => !matches(keys, name));
  await Promise.all(
    others.map((name, index) => client.put(name, value, index % 2 ? { ttlMs: 86_400_000 } : {})),
  );
  for (const name of files.flatMap(namesNear)) {
    const path = join(folder, name);
    if (matches(files, name) || existsSync(path)) continue;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `{"key":"${key}","value":"1"}\n`, { mode: 0o640 });
  }
  const read = async (name: string) => {
    const { value, version, expireTimeMs } = await client.getEntry(name);
    return { name, value, version, expireTimeMs };
  };
  const before = await Promise.all(others.map(read));

  const { changes } = await observe(fixture, () => scenario.run(fixture));

  assert.notDeepEqual(changes, [], 'the operation changed nothing');
  const strays = changes.filter(
    ({ kind, name }) => kind !== 'node' && !matches(kind === 'key' ? keys : files, name),
  );
  assert(strays.length === 0, `changed ${strays.map(({ kind, name }) => `${kind} ${name}`)}`);
  assert.deepEqual(await Promise.all(others.map(read)), before);
}

useNodes();

describe('an operation changes only its own keys and files', () => {
  for (const name of Object.keys(manifest.exports).filter((each) => !otherExports.includes(each))) {
    for (const [index, scenario] of rowOf(adapters, name).entries())
      it(`adapter ${name} ${index + 1}`, async () => check(await prepare(), scenario));
  }

  for (const name of writingMethods) {
    it(`method ${name}`, async () => {
      const run = (fixture: Fixture) => rowOf(clientCalls, name)(fixture, {});
      await check(await prepare(), { keys: rowOf(methodKeys, name), run });
    });
  }

  for (const name of writingCommands.map(({ names }) => names[0])) {
    for (const [index, argumentsOf] of rowOf(commandArguments, name).entries()) {
      it(`command ${name} ${index + 1}`, async () => {
        const fixture = await prepare(name);
        const line = `${name} ${argumentsOf(fixture)}`;
        const run = () => succeed(fixture, line);
        await check(fixture, { ...rowOf(commandOwnership, name)[index], run });
      });
    }
  }

  it('command replica --restore', async () => {
    const fixture = await prepare();
    const [port = 0] = await freePorts(1);
    const replicasFile = writeReplicas(fixture.folder, [port]);
    await succeed(fixture, `snapshot ${fixture.folder}/backup`);
    const args = [`--data-dir=${fixture.folder}/backup`, '--restore'];
    const run = async () =>
      (await startNode({ name: 'replica0', port, replicasFile, args })).kill();
    await check(fixture, { files: nodeFiles('backup'), run });
  });

  for (const [name, scenario] of Object.entries(ambiguousNames))
    it(name, async () => check(await prepare(), scenario));
});

describe("a command that needs the name of another owner's file keeps that file", () => {
  async function checkKept(fixture: Fixture, line: string): Promise<void> {
    const before = filesIn(fixture.folder);
    await succeed(fixture, line);
    const kept = new Set(filesIn(fixture.folder).values());
    const lost = [...before].filter(([, file]) => !kept.has(file)).map(([name]) => name);
    assert(lost.length === 0, `lost ${lost}`);
  }

  it('certificates, among the keys of a CA whose certificate was moved', async () => {
    const fixture = await prepare();
    const line = `certificates ${rowOf(commandArguments, 'certificates')[0]?.(fixture)}`;
    await succeed(fixture, line);
    renameSync(`${fixture.folder}/tls/authority.crt`, `${fixture.folder}/moved.crt`);
    await checkKept(fixture, line);
  });

  it('export --resume, onto a file that is not an export', async () => {
    const fixture = await prepare();
    writeFileSync(`${fixture.folder}/backup`, '{"minified":true}');
    await checkKept(fixture, `export ${fixture.folder}/backup --resume`);
  });
});
