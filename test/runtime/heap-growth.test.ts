import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, it } from 'node:test';
import { promisify } from 'node:util';

const moduleUrl = new URL('../../src/runtime/heap-growth.js', import.meta.url);

/** Allocates objects that survive, and prints the largest capacity of a semi-space in MiB. */
const program = `
  import { setImmediate } from 'node:timers/promises';
  import { getHeapSpaceStatistics } from 'node:v8';
  import { limitYoungGeneration } from '${moduleUrl.href}';
  limitYoungGeneration();
  const kept = [];
  let bytesMax = 0;
  for (let turn = 0; turn < 300; turn++) {
    for (let index = 0; index < 500; index++) kept.push(Array.from(new Array(128).fill(turn)));
    await setImmediate();
    const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
    bytesMax = Math.max(bytesMax, space.space_used_size + space.space_available_size);
  }
  console.log(Math.round(bytesMax / 2 ** 20));`;

async function semiSpaceMib(nodeOptions: string): Promise<number> {
  const env = { ...process.env, NODE_OPTIONS: nodeOptions };
  const args = ['--input-type=module', '--eval', program];
  return Number((await promisify(execFile)(process.execPath, args, { env })).stdout);
}

describe('limitYoungGeneration', () => {
  it('stops a semi-space at about 16 MiB', async () => {
    const mib = await semiSpaceMib('');
    assert.ok(mib > 12 && mib <= 24, `${mib} MiB`);
  });

  it('yields to --max-semi-space-size', async () => {
    const mib = await semiSpaceMib('--max-semi-space-size=64');
    assert.ok(mib > 24, `${mib} MiB`);
  });
});
