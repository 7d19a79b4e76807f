/**
 * Preloaded into a process. As the process exits, provokes the V8 abort that `fast-api-calls.ts`
 * describes. If the process survives, appends its script's name to the file in `SURVIVORS`.
 */
import { appendFileSync } from 'node:fs';
import { basename } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';

/**
 * V8 keeps small buffers on its heap until a native method needs their address. Moving this many off
 * the heap starts a full collection inside `Buffer.copy`. That collection frees the class of `doomed`,
 * on which the optimized `copyAll` depends.
 */
const provocation = `{
  const source = Buffer.alloc(64);
  const buffers = (length) => Array.from({ length }, () => Buffer.alloc(64));
  const copyAll = (targets, doomed) => {
    let sum = 0;
    for (let index = 0; index < targets.length; index++)
      sum += (doomed ? doomed.count : 0) + source.copy(targets[index]);
    return sum;
  };
  const targets = buffers(1_500_000);
  %PrepareFunctionForOptimization(copyAll);
  (() => {
    const doomed = Object.assign(Object.create({}), { count: 1 });
    for (let round = 0; round < 60; round++) copyAll(buffers(50), round % 2 ? doomed : undefined);
    %OptimizeFunctionOnNextCall(copyAll);
    copyAll(buffers(1), doomed);
  })();
  copyAll(targets);
}`;

process.on('exit', () => {
  setFlagsFromString('--allow-natives-syntax');
  setFlagsFromString('--retain-maps-for-n-gc=0');
  runInThisContext(provocation);
  appendFileSync(process.env['SURVIVORS'] ?? '', `${basename(process.argv[1] ?? '')}\n`);
});
