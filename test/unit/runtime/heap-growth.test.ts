import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, it } from 'node:test';
import { promisify } from 'node:util';

const moduleUrl = new URL('../../../src/runtime/heap-growth.js', import.meta.url);

/** Applies the settings of a node. */
const settings = `
  import * as heap from ${JSON.stringify(moduleUrl)};
  heap.limitHeapGrowth();
  heap.limitYoungGeneration();`;

/** Allocates objects that survive, and prints the largest capacity of a semi-space in MiB. */
const survivors = `
  import { setImmediate } from 'node:timers/promises';
  import { getHeapSpaceStatistics } from 'node:v8';
  const kept = [];
  let bytesMax = 0;
  for (let turn = 0; turn < 300; turn++) {
    for (let index = 0; index < 500; index++) kept.push(Array.from(new Array(128).fill(turn)));
    await setImmediate();
    const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
    bytesMax = Math.max(bytesMax, space.space_used_size + space.space_available_size);
  }
  console.log(Math.round(bytesMax / 2 ** 20));`;

/** Runs a program with the settings of a node, and returns the number that it prints. */
async function run(program: string, flags: string[] = [], nodeOptions = ''): Promise<number> {
  const env = { ...process.env, NODE_OPTIONS: nodeOptions };
  const args = [...flags, '--input-type=module', '--eval', settings + program];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
  assert.equal(stderr, '');
  return Number(stdout);
}

describe('the heap settings', () => {
  it('use only flags that this version of V8 knows', async () => {
    assert.equal(await run('console.log(1);'), 1);
  });
});

describe('limitYoungGeneration', () => {
  /** A semi-space overflows for as long as incremental marking runs, which depends on CPU load. */
  const atomicMarking = '--no-incremental-marking';

  it('stops a semi-space at about 16 MiB', async () => {
    const mib = await run(survivors, [atomicMarking]);
    assert.ok(mib > 12 && mib <= 24, `${mib} MiB`);
  });

  it('yields to --max-semi-space-size', async () => {
    const mib = await run(survivors, [atomicMarking], '--max-semi-space-size=64');
    assert.ok(mib > 24, `${mib} MiB`);
  });
});
