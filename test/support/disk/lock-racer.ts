/**
 * A child process that locks a directory, for test/integration/storage/data-directory.slow.test.ts.
 *
 *     node lock-racer.js hold <directory>
 *     node lock-racer.js race <directory> <rounds>
 *
 * `hold` acquires the lock, reports it and keeps it. `race` acquires it repeatedly, abandons it as
 * if killed, and prints the number of mutual exclusion violations.
 */
import { closeSync, openSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { DirectoryLock } from '../../../src/server/storage/directory/directory-lock.ts';

const [mode, directory = '', rounds = '0'] = process.argv.slice(2);
const system = new SystemClock();
// Shortens every wait to one event loop iteration, to maximize contention.
const clock = {
  monotonicMs: () => system.monotonicMs(),
  realtimeMs: () => system.realtimeMs(),
  schedule: (_delayMs: number, callback: () => void) => system.schedule(0, callback),
};
const components = { clock, random: new SystemRandom() };

if (mode === 'hold') {
  const lock = await DirectoryLock.take(directory, components, 'node racer');
  process.send?.(lock instanceof DirectoryLock ? 'held' : 'refused');
  system.schedule(600_000, () => undefined);
} else {
  let collisions = 0;
  for (let left = Number(rounds); left > 0;) {
    const lock = await DirectoryLock.take(directory, components, 'node racer');
    if (!(lock instanceof DirectoryLock)) continue;
    left--;
    if (!isAlone()) collisions++;
    leaveAsIfKilled();
    lock.release();
  }
  process.stdout.write(`${collisions}\n`);
}

/** Checks mutual exclusion by creating a file exclusively. */
function isAlone(): boolean {
  const path = join(directory, 'inside');
  try {
    closeSync(openSync(path, 'wx'));
  } catch {
    return false;
  }
  // Long enough for others to run, short enough for many rounds.
  for (let spins = 0; spins < 20; spins++) readdirSync(directory);
  rmSync(path);
  return true;
}

function leaveAsIfKilled(): void {
  const folder = join(directory, 'lock');
  const numbers = readdirSync(folder).map(Number).filter(Number.isInteger);
  const path = join(folder, String(Math.max(...numbers)));
  // Replace the lock atomically: if it were briefly absent, its number would be reused.
  symlinkSync('99999999/', `${path}.dead`);
  renameSync(`${path}.dead`, path);
}
