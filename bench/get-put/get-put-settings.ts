/** The flags of the main benchmark, which `npm run bench:growth` also accepts. */
import { readNumber, readWholeNumber } from '../../src/cli/framework/readers.ts';
import { consistencyLevels, parseMode, type RepairMode } from '../../src/model/choices.ts';
import { readChoice, readChoices, readIntensities } from '../framework/flags.ts';
import type { FlagValues } from '../framework/main.ts';
import { type Distribution, distributions } from '../load/key-choice.ts';
import { paths } from '../load/load-clients.ts';
import { type Storage, storages } from '../servers/cluster.ts';
import { operationsOf, type Phase, planRound } from './get-put-plan.ts';

export const getPutOptions = {
  storage: { type: 'string', default: 'memory,disk' },
  nodes: { type: 'string', default: '4' },
  mode: { type: 'string', default: 'BOTH' },
  seconds: { type: 'string', default: '2' },
  rounds: { type: 'string', default: '3' },
  levels: { type: 'string', default: 'ONE,QUORUM' },
  'read-share': { type: 'string' },
  echo: { type: 'boolean' },
  'no-echo': { type: 'boolean', default: false },
  'kill-node': { type: 'boolean', default: false },
  'in-flight': { type: 'string' },
  rate: { type: 'string' },
  connections: { type: 'string', default: '1' },
  path: { type: 'string', default: 'unary' },
  coordinators: { type: 'string', default: 'one' },
  keys: { type: 'string', default: '1000' },
  distribution: { type: 'string', default: 'uniform' },
  'value-bytes': { type: 'string', default: '100' },
  json: { type: 'boolean', default: false },
} as const;

export interface LoadSettings {
  readonly rounds: number;
  readonly seconds: number;
  readonly connections: number;
  readonly path: (typeof paths)[number];
  readonly coordinators: 'one' | 'all';
  readonly keys: number;
  readonly distribution: Distribution;
  readonly valueBytes: number;
  /** Whether a node is killed halfway through each phase. */
  readonly killNode: boolean;
  /** An unmeasured load for each operation, so that the JIT compiles its code first. */
  readonly warmUp: { readonly inFlight: number; readonly durationMs: number };
}

export interface GetPutSettings {
  readonly load: LoadSettings;
  /** One temporary cluster is started for each. */
  readonly storage: readonly Storage[];
  readonly mode: RepairMode;
  readonly nodes: number;
  /** Whether the echo server is measured too. */
  readonly echo: boolean;
  readonly phases: readonly Phase[];
}

/** Latency after a kill is measured from 2 s later, so half of a phase must be longer than that. */
const killSecondsMin = 6;
const warmUpMs = 1_000;

/**
 * @param usesRunningCluster whether an existing cluster replaces the temporary ones.
 * @throws QuorateError CONFIGURATION
 */
export function readSettings(
  values: FlagValues<typeof getPutOptions>,
  usesRunningCluster = false,
): GetPutSettings {
  const { rate, 'in-flight': inFlight, 'kill-node': killNode, 'read-share': share } = values;
  const seconds = readNumber(values.seconds, '--seconds', killNode ? killSecondsMin : 0.1, 600);
  const path = readChoice(values.path, paths, '--path');
  const storage = usesRunningCluster ? [] : readChoices(values.storage, storages, '--storage');
  const echo = !values['no-echo'];
  const operations = operationsOf({
    echo,
    clusters: usesRunningCluster ? ['running'] : storage,
    levels: readChoices(values.levels, consistencyLevels, '--levels'),
    readShare: share === undefined ? undefined : readNumber(share, '--read-share', 0, 1),
  });
  return {
    load: {
      rounds: readWholeNumber(values.rounds, '--rounds', 1, 20),
      seconds,
      connections: readWholeNumber(values.connections, '--connections', 1, 64),
      path,
      coordinators: readChoice(values.coordinators, ['one', 'all'], '--coordinators'),
      keys: readWholeNumber(values.keys, '--keys', 1, 10_000_000),
      distribution: readChoice(values.distribution, distributions, '--distribution'),
      valueBytes: readWholeNumber(values['value-bytes'], '--value-bytes', 0, 1024 * 1024),
      killNode,
      warmUp: { inFlight: 64, durationMs: Math.min(1, seconds) * warmUpMs },
    },
    storage,
    mode: parseMode(values.mode),
    nodes: readWholeNumber(values.nodes, '--nodes', 3, 16),
    echo,
    phases: planRound(readIntensities({ rate, inFlight, path }), operations),
  };
}
