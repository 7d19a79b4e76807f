/** Chooses the combinations of client, workload and concurrency that a run measures. */
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { type ClientName, type WorkloadName, workloads } from './workload.ts';

export interface Scenario {
  readonly client: ClientName;
  readonly workload: WorkloadName;
  readonly callers: number;
}

/**
 * Combines each client with the workloads that it supports.
 *
 * @throws QuorateError CONFIGURATION if no combination is supported.
 */
export function scenariosOf(
  clients: readonly ClientName[],
  names: readonly WorkloadName[],
  callerCounts: readonly number[],
): readonly Scenario[] {
  const scenarios = clients.flatMap((client) =>
    names
      .filter((workload) => workloads[workload].clients.includes(client))
      .flatMap((workload) => callerCounts.map((callers) => ({ client, workload, callers }))),
  );
  const [first] = names;
  if (scenarios.length > 0 || first === undefined) return scenarios;
  throw usageError(`${first} needs --clients ${workloads[first].clients.join(' or ')}`);
}

/** The values of `--tools`. */
export const presetNames = ['h2load', 'lists', 'grpc-js', 'typed client', 'conditional'] as const;

/** `--in-flight` counts the calls on each of this many connections. */
const connections = 4;

/** The scenarios of one value of `--tools`. */
export function presetScenarios(
  name: (typeof presetNames)[number],
  inFlights: readonly number[],
): readonly Scenario[] {
  const callers = inFlights.map((inFlight) => inFlight * connections);
  return {
    h2load: scenariosOf(['grpc-go'], ['put-one-key', 'get-one-key'], callers),
    lists: scenariosOf(['grpc-go'], ['list'], [4, 16]),
    'grpc-js': scenariosOf(['grpc-go'], ['put', 'get'], callers),
    'typed client': scenariosOf(['node'], ['put', 'get'], [1_024]),
    conditional: [
      ...scenariosOf(['node'], ['cas-one-key'], [1, 3, 9]),
      ...scenariosOf(['node'], ['cas'], [64, 256]),
    ],
  }[name];
}
