/** The command line of `npm run bench:locks`; see {@link help}. */

import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { runMain } from './framework/main.ts';
import { isLockLoadSound, LockLoad } from './scenarios/lock-load.ts';
import { startCluster } from './servers/cluster.ts';
import { connectClient } from './stores/typed-client.ts';

const help = `npm run bench:locks -- [options]: checks fairness and isolation under lock contention

  --workers N  workers that each take one lock in a loop; 100
  --locks N    number of locks; 13
  --clients N  clients that the workers share; 4
  --seconds N  duration; 120

Starts three nodes on disk and prints JSON. Exits with 1 if any call fails, two workers hold one
lock, or a waiter is overtaken for three rounds.
`;

const options = {
  workers: { type: 'string', default: '100' },
  locks: { type: 'string', default: '13' },
  clients: { type: 'string', default: '4' },
  seconds: { type: 'string', default: '120' },
} as const;

await runMain(help, options, async (values, scope) => {
  const { clock, signal } = scope;
  const workers = readWholeNumber(values.workers, '--workers', 1, 10_000);
  const locks = readWholeNumber(values.locks, '--locks', 1, workers);
  const length = readWholeNumber(values.clients, '--clients', 1, 100);
  const seconds = readWholeNumber(values.seconds, '--seconds', 1, 3_600);
  const cluster = await startCluster(scope, { nodes: 3 });
  const clients = await Promise.all(Array.from({ length }, () => connectClient(scope, cluster)));
  const ending = new AbortController();
  signal.addEventListener('abort', () => ending.abort());
  const timer = clock.schedule(seconds * 1_000, () => ending.abort());
  scope.defer(() => timer.cancel());
  const load = new LockLoad(clock, { clients, workers, locks, signal: ending.signal });
  const report = (): void => {
    say(`${load.result.acquisitions} acquisitions`);
    progress = clock.schedule(10_000, report);
  };
  let progress = clock.schedule(10_000, report);
  scope.defer(() => progress.cancel());
  const result = await load.run();
  if (!isLockLoadSound(result, workers / locks)) process.exitCode = 1;
  return JSON.stringify(result, undefined, 2);
});
