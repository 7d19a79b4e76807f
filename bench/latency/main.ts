/** Compares the latency of single calls with etcd's, with a delay between nodes. */

import type { Column } from '../../src/cli/bench/columns.ts';
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { markdownTable } from '../support/markdown-table.ts';
import { median } from '../support/median.ts';
import { runMain } from '../support/run-main.ts';
import { withRunScope } from '../support/run-scope.ts';
import { PeerProxy } from '../support/servers/peer-proxy.ts';
import { startEtcdStore } from '../support/stores/etcd-store.ts';
import { startQuorateStore } from '../support/stores/quorate-store.ts';
import {
  type Operation,
  operations,
  randomNodes,
  sampleLatencies,
  warmUp,
} from './latency-samples.ts';

const help = `npm run bench -- latency [options]: compares the latency of single calls with etcd's

  --round-trip-ms N  delay added to each round trip between nodes; an even number; 2
  --samples N        calls per figure, preferably a multiple of 9; 90
  --round-trips      print round trips instead of milliseconds. The delay must dominate, as in
                     --round-trips --round-trip-ms 100 --samples 9

Starts three nodes of each store under TMPDIR, and prints medians of sequential gRPC calls. Clients
have no added delay. "One node" is Quorate's first node or etcd's leader. "Random nodes" follows a
fixed order in which every pair of consecutive nodes is equally frequent.

A handoff lasts from the release call until the waiter may work, including a Renew if Quorate's
grant requires one. In etcd, a create is a lease grant and a transaction, an increment is a read
and a transaction, and locks reuse a lease.

Requires the loopback address 127.0.0.2, as on Linux. Omits etcd unless "etcd" is on the path.
`;

const options = {
  'round-trip-ms': { type: 'string', default: '2' },
  samples: { type: 'string', default: '90' },
  'round-trips': { type: 'boolean', default: false },
} as const;

await runMain(help, options, async (values, { signal }) => {
  const isInRoundTrips = values['round-trips'];
  const roundTripMsMin = isInRoundTrips ? 2 : 0;
  const roundTripMs = readWholeNumber(
    values['round-trip-ms'],
    '--round-trip-ms',
    roundTripMsMin,
    200,
  );
  if (roundTripMs % 2 !== 0) {
    throw usageError(
      '--round-trip-ms must be even: each direction is delayed by whole milliseconds',
    );
  }
  const samples = readWholeNumber(values.samples, '--samples', 1, 900);
  const unit = isInRoundTrips ? 'round trips' : 'milliseconds';
  const notes = [
    `Median ${unit} of ${samples} calls, with ${roundTripMs} ms added per round trip between nodes.`,
  ];
  const columns: Column<Operation>[] = [{ head: 'operation', cell: String, isText: true }];
  for (const start of [startQuorateStore, startEtcdStore]) {
    await withRunScope(signal, async (scope) => {
      const proxy = new PeerProxy(scope);
      const store = await start(scope, { timeoutMs: 30_000, proxy });
      if (typeof store === 'string') {
        notes.push(`etcd is omitted: ${store}.`);
        return;
      }
      say(`bench: warming up ${store.name}`);
      await warmUp(scope, store);
      proxy.setDelay(roundTripMs / 2);
      const routes = { 'one node': [store.primary], 'random nodes': randomNodes };
      for (const [route, nodes] of Object.entries(routes)) {
        const head = `${store.name}, ${route}`;
        say(`bench: ${head}`);
        const figures = new Map<Operation, number>();
        for (const operation of operations) {
          const plan = { nodes, samples, roundTripMs };
          const medianMs = median(await sampleLatencies(scope, store, operation, plan));
          figures.set(operation, isInRoundTrips ? medianMs / roundTripMs : medianMs);
        }
        columns.push({ head, cell: (operation) => figures.get(operation), digits: 1 });
      }
    });
  }
  return `${markdownTable(columns, operations)}\n\n${notes.join(' ')}`;
});
