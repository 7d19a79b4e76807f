/** Compares the pause after a node failure with etcd's. */

import type { Column } from '../../src/cli/bench/columns.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { readChoices } from '../support/flags.ts';
import { markdownTable } from '../support/markdown-table.ts';
import { runMain } from '../support/run-main.ts';
import { withRunScope } from '../support/run-scope.ts';
import { startEtcdStore } from '../support/stores/etcd-store.ts';
import { startQuorateStore } from '../support/stores/quorate-store.ts';
import {
  type FailoverWorkload,
  type Fault,
  failoverWorkloads,
  faults,
  runFailover,
} from './failover-run.ts';
import { type Outage, windowMs } from './outage.ts';

const help = `npm run bench -- failover [options]: compares the pause after a node failure with etcd's

  --faults A,B     freeze (SIGSTOP), kill (SIGKILL); both
  --rounds N       measurements per store and fault, each with a new cluster; 2
  --deadline-ms N  deadline of each call. A call that a store drops pauses its caller this long; 2000

Starts three nodes under TMPDIR and fails one: the first replica of every key in use, or etcd's
leader. Prints the longest pause and the failed calls at the two healthy nodes in the next 5 s.

Each workload has one gRPC caller per healthy node. A caller retries 20 ms after a failure, and
waits 40 to 80 ms between operations. A lock operation is an acquire and a release. One more lock
caller, which is not measured, starts at the failing node and moves after its first error.

Omits etcd unless "etcd" is on the path.
`;

const options = {
  faults: { type: 'string', default: faults.join(',') },
  rounds: { type: 'string', default: '2' },
  'deadline-ms': { type: 'string', default: '2000' },
} as const;

interface Row {
  readonly fault: Fault;
  readonly workload: FailoverWorkload;
}

interface Sample {
  readonly store: string;
  readonly fault: Fault;
  readonly outages: ReadonlyMap<FailoverWorkload, Outage>;
}

await runMain(help, options, async (values, { signal }) => {
  const chosenFaults = readChoices(values.faults, faults, '--faults');
  const rounds = readWholeNumber(values.rounds, '--rounds', 1, 20);
  const timeoutMs = readWholeNumber(values['deadline-ms'], '--deadline-ms', 200, windowMs);
  const notes = new Set([
    `Calls have a ${timeoutMs} ms deadline. Each cell has one figure per round. A pause of ${windowMs} ms had not ended when the measurement stopped.`,
  ]);
  const samples: Sample[] = [];
  for (const fault of Array.from({ length: rounds }, () => chosenFaults).flat()) {
    for (const start of [startQuorateStore, startEtcdStore]) {
      await withRunScope(signal, async (scope) => {
        const store = await start(scope, { timeoutMs });
        if (typeof store === 'string') {
          notes.add(`etcd is omitted: ${store}.`);
          return;
        }
        say(`bench: ${store.name}, ${fault}`);
        samples.push({ store: store.name, fault, outages: await runFailover(scope, store, fault) });
      });
    }
  }
  const rows = chosenFaults.flatMap((fault) =>
    failoverWorkloads.map((workload) => ({ fault, workload })),
  );
  return `${markdownTable(columnsOf(samples), rows)}\n\n${[...notes].join(' ')}`;
});

function columnsOf(samples: readonly Sample[]): readonly Column<Row>[] {
  const columnOf = (store: string, title: string, figure: keyof Outage): Column<Row> => ({
    head: `${store}, ${title}`,
    cell: ({ fault, workload }) =>
      samples
        .filter((sample) => sample.store === store && sample.fault === fault)
        .map(({ outages }) => outages.get(workload)?.[figure].toFixed(0))
        .join(', '),
  });
  const stores = [...new Set(samples.map(({ store }) => store))];
  return [
    { head: 'fault', cell: ({ fault }) => fault, isText: true },
    { head: 'workload', cell: ({ workload }) => workload, isText: true },
    ...stores.map((store) => columnOf(store, 'pause ms', 'pauseMs')),
    ...stores.map((store) => columnOf(store, 'failed calls', 'failedCalls')),
  ];
}
