/** Chooses the combinations of client, workload and concurrency that a run measures. */
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { type ClientName, type WorkloadName, workloads } from './workload.ts';

/** One row of the table. */
export interface Scenario {
  readonly client: ClientName;
  readonly workload: WorkloadName;
  readonly callers: number;
}

function row(workload: WorkloadName, callers = 16, client?: ClientName): Scenario {
  return { client: client ?? workloads[workload].clients[0] ?? 'node', workload, callers };
}

/** The table in docs/performance.md. Watches come last, because subscriptions outlive them. */
const defaults: readonly Scenario[] = [
  row('put'),
  row('get'),
  row('put', 256),
  row('get', 256),
  row('put', 256, 'grpc-go-pipeline'),
  row('get', 256, 'grpc-go-pipeline'),
  row('put', 256, 'node'),
  row('get', 256, 'node'),
  row('put-json-1k'),
  row('get-json-1k'),
  row('put-64k'),
  row('get-64k'),
  row('put-json-64k'),
  row('get-json-64k'),
  row('get-512k'),
  row('list-10'),
  row('list', 4),
  row('put-ttl'),
  row('touch'),
  row('cas'),
  row('increment-one-key'),
  row('increment-with-id'),
  row('lock-any-node'),
  row('lock-any-node', 1),
  row('watch', 1),
];

interface Selection {
  readonly names?: readonly WorkloadName[] | undefined;
  readonly clients?: readonly ClientName[] | undefined;
  readonly callers?: readonly number[] | undefined;
}

/**
 * Returns the default rows of the named workloads, with their clients and callers replaced if given.
 *
 * @throws QuorateError CONFIGURATION if no client supports any of the workloads.
 */
export function selectScenarios({ names, clients, callers }: Selection): readonly Scenario[] {
  const rows =
    names?.flatMap((name) => {
      const known = defaults.filter(({ workload }) => workload === name);
      return known.length > 0 ? known : [row(name)];
    }) ?? defaults;
  const scenarios = rows.flatMap(({ workload, ...given }) =>
    (clients ?? [given.client])
      .filter((client) => workloads[workload].clients.includes(client))
      .flatMap((client) => (callers ?? [given.callers]).map((n) => row(workload, n, client))),
  );
  const [first] = names ?? [];
  if (scenarios.length === 0 && first !== undefined) {
    throw usageError(`${first} needs --clients ${workloads[first].clients.join(' or ')}`);
  }
  return [...new Map(scenarios.map((scenario) => [JSON.stringify(scenario), scenario])).values()];
}
