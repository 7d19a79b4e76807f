import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { thisBuild } from '../../../bench/support/servers/cluster.ts';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { httpRoutes } from '../../../src/server/api/http/routes/routes.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { loadLibrary } from './library.ts';
import { operationsOf, titleOf } from './probe.ts';
import { allProbes, fixedInputs } from './suites.ts';
import { judge, mebibyte, type Sample, type Samples } from './verdict.ts';

/** The methods of the typed client, and the functions that its adapters export. */
async function clientOperations(): Promise<readonly string[]> {
  const members = [QuorateClient, QuorateClient.prototype].flatMap((owner) =>
    Object.entries(Object.getOwnPropertyDescriptors(owner))
      .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
      .map(([name]) => name),
  );
  const { exports } = JSON.parse(readFileSync(`${thisBuild}package.json`, 'utf8'));
  const adapters = Object.values<{ default?: string }>(exports)
    .flatMap(({ default: path }) => (path?.includes('/adapters/') ? path : []))
    .map(async (path) => Object.keys(await import(`${thisBuild}${path}`)));
  const adapterFunctions = (await Promise.all(adapters)).flat();
  const library = await loadLibrary(thisBuild);
  for (const name of adapterFunctions) assert.ok(name in library, `add ${name} to library.ts`);
  return [...members, ...adapterFunctions];
}

describe('the probes of the scaling check', () => {
  it('time every command, client method, RPC and route whose input can grow', async () => {
    const components = { engine: { handlers: {} }, logger: silentLogger, metrics: {} };
    const operations = [
      ...allCommands.map(({ names }) => `command ${names[0]}`),
      ...(await clientOperations()).map((name) => `client ${name}`),
      ...Object.values(methods).map(({ path }) => `gRPC ${path.split('/').at(-1)}`),
      ...httpRoutes(components as never).map(({ method, path }) => `HTTP ${method} ${path}`),
    ];
    const covered = [...new Set(allProbes.flatMap(operationsOf)), ...Object.keys(fixedInputs)];
    assert.deepEqual(
      covered.sort(),
      operations.sort(),
      'each operation needs either a probe in test/release/scaling or a reason in fixedInputs',
    );
  });

  it('have distinct titles', () => {
    assert.deepEqual([...new Set(allProbes.map(titleOf))], allProbes.map(titleOf));
  });
});

describe('the verdict of the scaling check', () => {
  const quiet: Sample = {
    callerCpuMs: 0,
    callerBytes: 0,
    nodeCpuMs: 0,
    idleCpuMs: 0,
    nodeBytes: 0,
    nodeRiseBytes: 0,
  };
  const samples = (
    field: keyof Sample,
    baseline: number,
    usual: number,
    large: number,
  ): Samples => [
    { ...quiet, [field]: baseline },
    { ...quiet, [field]: usual },
    { ...quiet, [field]: large },
  ];
  const command = { via: 'command', usual: 100 } as const;

  it('accepts linear growth', () => {
    const { caller, excesses } = judge(command, samples('callerCpuMs', 200, 300, 1_200));
    assert.deepEqual([caller.ratio, excesses], [10, []]);
  });

  it('finds faster growth behind the cost of starting a process', () => {
    const { caller, excesses } = judge(command, samples('callerCpuMs', 200, 300, 2_200));
    assert.deepEqual([caller.ratio, excesses], [20, ['caller CPU']]);
  });

  it('does not divide by noise, but finds a large cost after a negligible one', () => {
    assert.deepEqual(judge(command, samples('nodeCpuMs', 0, 1, 100)).excesses, []);
    assert.deepEqual(judge(command, samples('nodeCpuMs', 0, 0, 1_000)).excesses, ['node CPU']);
  });

  it('limits the memory of streaming jobs only', () => {
    for (const [field, excess] of [
      ['callerBytes', 'caller memory'],
      ['nodeRiseBytes', 'node memory'],
    ] as const) {
      const grown = samples(field, 0, 50 * mebibyte, 150 * mebibyte);
      assert.deepEqual(judge(command, grown).excesses, []);
      assert.deepEqual(judge({ ...command, streams: true }, grown).excesses, [excess]);
    }
  });

  it('applies a stated reason only to its own limit', () => {
    const probe = { ...command, streams: true, cpuException: 'all pairs' };
    const slow = judge(probe, samples('nodeCpuMs', 0, 100, 10_000));
    assert.deepEqual([slow.excesses, slow.exceptions], [[], ['all pairs']]);
    const large = judge(probe, samples('callerBytes', 0, 0, 100 * mebibyte));
    assert.deepEqual([large.excesses, large.exceptions], [['caller memory'], []]);
  });
});
