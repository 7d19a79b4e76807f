/**
 * `npm start`: prepares the checkout, then runs the CLI in the same process,
 * so signals and the exit code need no forwarding.
 *
 *     node scripts/run.js cluster --mode READ-REPAIR
 */
import { join } from 'node:path';
import { prepare } from './prepare.js';
import { fail, root } from './process.js';

const sameSignalMs = 300;

/**
 * Ctrl-C arrives twice: from the terminal and forwarded by npm. Drops the duplicate, because
 * commands abandon their graceful shutdown on a second signal.
 */
function dropRepeatedSignals() {
  const emit = process.emit;
  const lastMs = new Map();
  process.emit = (event, ...rest) => {
    if (event === 'SIGINT' || event === 'SIGTERM') {
      const nowMs = performance.now();
      const isRepeated = nowMs - (lastMs.get(event) ?? Number.NEGATIVE_INFINITY) < sameSignalMs;
      if (isRepeated) return true;
      lastMs.set(event, nowMs);
    }
    return emit.call(process, event, ...rest);
  };
}

if (!(await prepare())) fail('not started: the sources do not compile, see above.');
dropRepeatedSignals();
const command = join(root, 'bin', 'quorate.js');
process.argv = [process.execPath, command, ...process.argv.slice(2)];
await import('../bin/quorate.js');
