/** Starts the servers of the main benchmark, writes the keys, and measures each phase. */
import { fileURLToPath } from 'node:url';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import { freePorts, host } from '../../src/testing/free-ports.ts';
import type { RunScope } from '../framework/run-scope.ts';
import type { LoadTarget } from '../load/load-clients.ts';
import { Loader } from '../load/loader.ts';
import { type Cluster, type Storage, startCluster } from '../servers/cluster.ts';
import { ServerProcess } from '../servers/server-process.ts';
import {
  describePhase,
  type GetPutResult,
  type Operation,
  type Phase,
  paceOf,
  resultsOf,
} from './get-put-plan.ts';
import type { GetPutSettings, LoadSettings } from './get-put-settings.ts';
import { killFiguresOf } from './kill-figures.ts';
import { type Figures, figuresOfThreads, measure, type Sample } from './measure.ts';

interface Servers {
  readonly echo: { readonly address: string; readonly pids: readonly number[] } | undefined;
  readonly clusters: ReadonlyMap<Storage, Cluster>;
  /** The nodes of an existing cluster, as `host:port`. */
  readonly running?: readonly string[] | undefined;
}

/** Starts the temporary clusters and the echo server. @throws QuorateError */
export async function startServers(scope: RunScope, settings: GetPutSettings): Promise<Servers> {
  const { nodes, mode, load } = settings;
  const clusters = new Map<Storage, Cluster>();
  for (const storage of settings.storage) {
    say(`bench: starting ${nodes} nodes (${storage})`);
    clusters.set(storage, await startCluster(scope, { nodes, mode, storage }));
  }
  return { clusters, echo: settings.echo ? await startEcho(scope, load.valueBytes) : undefined };
}

async function startEcho(scope: RunScope, valueBytes: number): Promise<Servers['echo']> {
  const [port] = await freePorts(1);
  const main = fileURLToPath(new URL('./echo-main.js', import.meta.url));
  const args = [main, String(port), String(valueBytes)];
  const echo = new ServerProcess({ name: 'the echo server', args });
  scope.defer(() => echo.kill());
  await echo.start();
  return { address: `${host}:${port}`, pids: [echo.pid ?? 0] };
}

/** Writes the keys, warms up, and measures. @throws QuorateError */
export async function measureGetPut(
  scope: RunScope,
  { load, phases }: GetPutSettings,
  servers: Servers,
): Promise<readonly GetPutResult[]> {
  const { clock, signal } = scope;
  const { clusters, running } = servers;
  const loader = new Loader(clock, { ...load, signal });
  const runner = new PhaseRunner(scope, load, servers, loader);
  try {
    for (const { addresses } of clusters.values()) {
      await loader.writeKeys(bulkTarget('put', addresses, load));
    }
    if (running) await loader.writeKeys(bulkTarget('put', running, load));
    for (const operation of new Set(phases.map((phase) => phase.operation))) {
      const pace = { kind: 'closed', ...load.warmUp } as const;
      await loader.run(runner.targetOf(operation), pace, `warming up ${operation.name}`);
    }
    const rows = await measure(phases, {
      ...{ rounds: load.rounds, signal, say, describe: describePhase },
      pidsOf: ({ operation }) => runner.pidsOf(operation),
      load: (phase, roundSamples) => runner.run(phase, roundSamples),
    });
    return resultsOf(rows);
  } finally {
    await loader.close();
    if (running) await deleteKeys(clock, running, load);
  }
}

/** Removes the benchmark's keys from an existing cluster, even after an interruption. */
async function deleteKeys(
  clock: Clock,
  addresses: readonly string[],
  load: LoadSettings,
): Promise<void> {
  const loader = new Loader(clock, { ...load, signal: new AbortController().signal });
  try {
    await loader.writeKeys(bulkTarget('delete', addresses, load), 'deleting the keys');
  } catch (error: unknown) {
    say(`bench: the keys could not be deleted: ${QuorateError.from(error).message}`);
  } finally {
    await loader.close();
  }
}

function bulkTarget(
  action: 'put' | 'delete',
  addresses: readonly string[],
  { valueBytes }: LoadSettings,
): LoadTarget {
  const actions = [{ action, share: 1 }];
  return { kind: 'cluster', path: 'pipelined', level: 'QUORUM', addresses, actions, valueBytes };
}

class PhaseRunner {
  readonly #scope: RunScope;
  readonly #load: LoadSettings;
  readonly #servers: Servers;
  readonly #loader: Loader;

  constructor(scope: RunScope, load: LoadSettings, servers: Servers, loader: Loader) {
    this.#scope = scope;
    this.#load = load;
    this.#servers = servers;
    this.#loader = loader;
  }

  async run(phase: Phase, roundSamples: ReadonlyMap<Phase, Sample>): Promise<Figures> {
    const { clock, signal } = this.#scope;
    const durationMs = this.#load.seconds * 1_000;
    const pace = { ...paceOf(phase, roundSamples), durationMs };
    const cluster = this.#clusterOf(phase.operation);
    // The first node may be the only coordinator, so the second is killed.
    const victim = this.#load.killNode ? cluster?.nodes[1] : undefined;
    let killed: Promise<void> | undefined;
    const onBegin = () => {
      if (victim === undefined) return;
      const timer = clock.schedule(durationMs / 2, () => {
        killed = victim.kill();
      });
      this.#scope.defer(() => timer.cancel());
    };
    const target = this.targetOf(phase.operation);
    const outcome = await this.#loader.run(target, pace, describePhase(phase), onBegin);
    await killed;
    if (killed !== undefined && !signal.aborted) await cluster?.start();
    return {
      ...figuresOfThreads(outcome),
      perSecondAsked: pace.kind === 'open' ? pace.perSecond : undefined,
      kill: killed && killFiguresOf(outcome, durationMs),
    };
  }

  /** The process ids of the servers; none for an existing cluster, or if a node is killed. */
  pidsOf(operation: Operation): readonly number[] {
    if (operation.kind === 'echo') return this.#servers.echo?.pids ?? [];
    return this.#load.killNode ? [] : (this.#clusterOf(operation)?.pids() ?? []);
  }

  targetOf(operation: Operation): LoadTarget {
    const { path, coordinators, valueBytes } = this.#load;
    if (operation.kind === 'echo') {
      return { kind: 'echo', address: this.#servers.echo?.address ?? '', valueBytes };
    }
    const { level, readShare } = operation;
    const addresses = this.#clusterOf(operation)?.addresses ?? this.#servers.running ?? [];
    const actions = [
      { action: 'get', share: readShare },
      { action: 'put', share: 1 - readShare },
    ] as const;
    return {
      ...{ kind: 'cluster', path, level, valueBytes },
      addresses: coordinators === 'one' ? addresses.slice(0, 1) : addresses,
      actions: actions.filter(({ share }) => share > 0),
    };
  }

  #clusterOf(operation: Operation): Cluster | undefined {
    if (operation.kind === 'echo' || operation.cluster === 'running') return undefined;
    return this.#servers.clusters.get(operation.cluster);
  }
}
