/** The command line of `npm run bench:locks`; see {@link help}. */
import { parseArgs } from 'node:util';
import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { QuorateClient } from '../src/client/index.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { isLockLoadSound, LockLoad } from './lock-load.ts';
import { runMain } from './main.ts';
import { withServers } from './servers.ts';

const help = `npm run bench:locks -- [options]: checks fairness and isolation under lock contention

  --workers N  workers that each take one lock in a loop; 100
  --locks N    number of locks; 13
  --clients N  clients that the workers share; 4
  --seconds N  duration; 120

Starts three nodes on disk and prints JSON. Exits with 1 if any call fails, two workers hold one
lock, or a waiter is passed over for three rounds.
`;

const { values } = parseArgs({
  options: {
    workers: { type: 'string', default: '100' },
    locks: { type: 'string', default: '13' },
    clients: { type: 'string', default: '4' },
    seconds: { type: 'string', default: '120' },
    help: { type: 'boolean', default: false },
  },
});

await runMain(values.help ? help : undefined, async (interrupt) => {
  const workers = readWholeNumber(values.workers, '--workers', 1, 10_000);
  const locks = readWholeNumber(values.locks, '--locks', 1, workers);
  const length = readWholeNumber(values.clients, '--clients', 1, 100);
  const seconds = readWholeNumber(values.seconds, '--seconds', 1, 3_600);
  const clock = new SystemClock();
  const servers = {
    places: ['disk'],
    mode: 'BOTH',
    nodes: 3,
    echo: false,
    valueBytes: 0,
    isKilling: false,
    say,
    signal: interrupt,
  } as const;
  const result = await withServers(clock, servers, async ({ own }) => {
    const target = `quorate://${own.disk?.addresses.join(',')}`;
    const clients = await Promise.all(Array.from({ length }, () => QuorateClient.connect(target)));
    const ending = new AbortController();
    interrupt.addEventListener('abort', () => ending.abort());
    const timer = clock.schedule(seconds * 1_000, () => ending.abort());
    const load = new LockLoad(clock, { clients, workers, locks, signal: ending.signal });
    const report = (): void => {
      say(`${load.result.acquisitions} acquisitions`);
      progress = clock.schedule(10_000, report);
    };
    let progress = clock.schedule(10_000, report);
    try {
      return await load.run();
    } finally {
      timer.cancel();
      progress.cancel();
      await Promise.all(clients.map((client) => client.close()));
    }
  });
  if (result !== undefined && !isLockLoadSound(result, workers / locks)) process.exitCode = 1;
  return JSON.stringify(result ?? {}, undefined, 2);
});
