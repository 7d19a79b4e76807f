import { QuorateError } from '../src/base/quorate-error.ts';
import type { Clock } from '../src/runtime/clock.ts';
import { describePhase, type Operation, type OwnPhase, paceOf } from './get-put-plan.ts';
import type { Distribution } from './key-choice.ts';
import { killFiguresOf } from './kill-figures.ts';
import type { paths, Subject } from './load-clients.ts';
import { Loader } from './loader.ts';
import { type Figures, figuresOfThreads, measure, type Row, type Sample } from './measure.ts';
import type { Servers } from './servers.ts';

/** How load is put on clusters started for the benchmark. */
export interface OwnScope {
  /** The nodes of a running cluster to measure instead, as `host:port`. */
  readonly running?: readonly string[] | undefined;
  readonly rounds: number;
  readonly seconds: number;
  readonly connections: number;
  readonly path: (typeof paths)[number];
  readonly coordinators: 'one' | 'all';
  readonly keys: number;
  readonly distribution: Distribution;
  readonly valueBytes: number;
  /** Whether a node is killed half-way through each phase. */
  readonly killNode: boolean;
  /** The first calls run slow, freshly loaded code, so they are not measured. */
  readonly warmUp: { readonly inFlight: number; readonly durationMs: number };
}

/** Writes the keys, warms up, and measures. @throws QuorateError */
export async function measureOwn(
  clock: Clock,
  phases: readonly OwnPhase[],
  scope: OwnScope,
  servers: Servers,
  { signal, say }: { readonly signal: AbortSignal; readonly say: (sentence: string) => void },
): Promise<readonly Row<OwnPhase>[]> {
  const loader = new Loader(clock, { ...scope, signal });
  const own = new OwnLoads(clock, scope, servers, loader);
  const operations = [...new Set(phases.map(({ operation }) => operation))];
  try {
    for (const { addresses } of Object.values(servers.own)) {
      await loader.writeKeys(bulkSubject('put', addresses, scope));
    }
    if (scope.running) await loader.writeKeys(bulkSubject('put', scope.running, scope));
    for (const operation of operations) {
      const pace = { kind: 'closed', ...scope.warmUp } as const;
      await loader.run(own.subjectOf(operation), pace, `warming up ${operation.name}`);
    }
    return await measure(phases, {
      ...{ rounds: scope.rounds, signal, say, describe: describePhase },
      pidsOf: ({ operation }) => own.pidsOf(operation),
      load: (phase, sofar) => own.take(phase, sofar),
    });
  } finally {
    await loader.close();
    await deleteKeys(clock, scope).catch((error: unknown) =>
      say(`bench: the keys could not be deleted: ${QuorateError.from(error).message}`),
    );
  }
}

/** Removes the benchmark's keys from a running cluster, also after an interruption. */
async function deleteKeys(clock: Clock, scope: OwnScope): Promise<void> {
  if (scope.running === undefined) return;
  const loader = new Loader(clock, { ...scope, signal: new AbortController().signal });
  try {
    await loader.writeKeys(bulkSubject('delete', scope.running, scope), 'deleting the keys');
  } finally {
    await loader.close();
  }
}

function bulkSubject(
  action: 'put' | 'delete',
  addresses: readonly string[],
  { valueBytes }: OwnScope,
): Subject {
  const actions = [{ action, part: 1 }];
  return { kind: 'cluster', path: 'pipelined', level: 'QUORUM', addresses, actions, valueBytes };
}

class OwnLoads {
  readonly #clock: Clock;
  readonly #scope: OwnScope;
  readonly #servers: Servers;
  readonly #loader: Loader;

  constructor(clock: Clock, scope: OwnScope, servers: Servers, loader: Loader) {
    this.#clock = clock;
    this.#scope = scope;
    this.#servers = servers;
    this.#loader = loader;
  }

  async take(phase: OwnPhase, sofar: ReadonlyMap<OwnPhase, Sample>): Promise<Figures> {
    const durationMs = this.#scope.seconds * 1_000;
    const pace = { ...paceOf(phase, sofar), durationMs };
    const victim = this.#scope.killNode ? this.#clusterOf(phase.operation) : undefined;
    let killed: Promise<void> | undefined;
    const onBegin = () => {
      if (victim === undefined) return;
      this.#clock.schedule(durationMs / 2, () => {
        killed = victim.killNode();
      });
    };
    const subject = this.subjectOf(phase.operation);
    const outcome = await this.#loader.run(subject, pace, describePhase(phase), { onBegin });
    await killed;
    if (killed !== undefined) await victim?.restartNode();
    return {
      ...figuresOfThreads(outcome),
      perSecondAsked: pace.kind === 'open' ? pace.perSecond : undefined,
      kill: killed && killFiguresOf(outcome, durationMs),
    };
  }

  /** The process ids of the servers; unknown for a cluster that loses a node. */
  pidsOf(operation: Operation): readonly number[] {
    if (operation.kind === 'echo') return this.#servers.echo?.pids() ?? [];
    return this.#scope.killNode ? [] : (this.#clusterOf(operation)?.pids() ?? []);
  }

  subjectOf(operation: Operation): Subject {
    const { path, coordinators, valueBytes } = this.#scope;
    if (operation.kind === 'echo') {
      return { kind: 'echo', address: this.#servers.echo?.address ?? '', valueBytes };
    }
    const { level, readShare } = operation;
    const addresses = this.#clusterOf(operation)?.addresses ?? this.#scope.running ?? [];
    const shares = [
      { action: 'get', part: readShare },
      { action: 'put', part: 1 - readShare },
    ] as const;
    return {
      ...{ kind: 'cluster', path, level, valueBytes },
      addresses: coordinators === 'one' ? addresses.slice(0, 1) : addresses,
      actions: shares.filter(({ part }) => part > 0),
    };
  }

  #clusterOf(operation: Operation) {
    if (operation.kind === 'echo' || operation.place === 'running') return undefined;
    return this.#servers.own[operation.place];
  }
}
