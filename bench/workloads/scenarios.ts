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

/** The table in docs/reference/performance.md. Watches come last, because subscriptions outlive them. */
export const tableScenarios: readonly Scenario[] = [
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
  row('list-10', 16, 'node'),
  row('list', 4),
  row('list', 4, 'node'),
  row('put-ttl'),
  row('touch'),
  row('touch', 16, 'node'),
  row('cas'),
  row('increment-one-key'),
  row('increment-with-id'),
  row('lock-any-node'),
  row('lock-any-node', 1),
  row('watch', 1),
];

/**
 * Combines each client with the workloads that it supports.
 *
 * @throws QuorateError CONFIGURATION if no combination is supported.
 */
export function scenariosOf(
  clients: readonly ClientName[],
  names: readonly WorkloadName[],
  callerCounts?: readonly number[],
): readonly Scenario[] {
  const callersOf = (name: WorkloadName) =>
    callerCounts ?? workloads[name].defaultCallers ?? [1, 16, 256];
  const scenarios = clients.flatMap((client) =>
    names
      .filter((name) => workloads[name].clients.includes(client))
      .flatMap((name) => callersOf(name).map((callers) => row(name, callers, client))),
  );
  const [first] = names;
  if (scenarios.length > 0 || first === undefined) return scenarios;
  throw usageError(`${first} needs --clients ${workloads[first].clients.join(' or ')}`);
}
