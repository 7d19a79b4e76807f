import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../src/runtime/clock.ts';
import { envelope } from '../src/server/api/request/envelopes.ts';
import {
  type Addresses,
  answerBytesMin,
  type ComparePhase,
  keysOfAll,
  planCompare,
  type SubjectName,
  subjectOf,
  type Tool,
  valueBytes,
  wireCallOf,
} from './compare-plan.ts';
import { type EtcdCluster, startEtcd } from './etcd-cluster.ts';
import { runH2load } from './h2load.ts';
import { Loader } from './loader.ts';
import { type Figures, figuresOfThreads, measure, type Row } from './measure.ts';
import { type Servers, withServers } from './servers.ts';

/** Compares servers in a single run, during which all of them stay up. */
export interface CompareOptions {
  readonly rounds: number;
  readonly seconds: number;
  readonly inFlights: readonly number[];
  readonly tools: readonly Tool[];
  /** How many nodes Quorate has; etcd has three. */
  readonly nodes: number;
  /** Worker processes per Quorate node. */
  readonly workers: number;
  readonly signal: AbortSignal;
  readonly say: (sentence: string) => void;
}

export interface Compared {
  /** The version of etcd, if it was found. */
  readonly etcdVersion: string | undefined;
  readonly rows: readonly Row<ComparePhase>[];
}

const connections = 4;
/** Servers run faster once they have run for a while, and several share two processors here. */
const warmUpTimes = 3;

/** Starts all servers, measures, and stops what was started. */
export async function compare(clock: Clock, options: CompareOptions): Promise<Compared> {
  const { nodes, workers, signal, say } = options;
  const folder = mkdtempSync(join(tmpdir(), 'quorate-compare-'));
  const etcd = await startEtcd(clock, folder);
  if (typeof etcd === 'string') say(`bench: leaving etcd out: ${etcd}`);
  else say(`bench: comparing with etcd ${etcd.version}`);
  const own = {
    nodes,
    workers,
    places: ['disk'],
    mode: 'BOTH',
    echo: true,
    isKilling: false,
  } as const;
  const loader = new Loader(clock, {
    connections,
    keys: keysOfAll,
    distribution: 'uniform',
    signal,
  });
  try {
    const rows = await withServers(clock, { ...own, valueBytes, say, signal }, (servers) =>
      new Comparison(options, servers, etcd, folder, loader).measure(),
    );
    return { etcdVersion: typeof etcd === 'string' ? undefined : etcd.version, rows: rows ?? [] };
  } finally {
    await loader.close();
    if (typeof etcd !== 'string') await etcd.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

class Comparison {
  readonly #options: CompareOptions;
  readonly #servers: Servers;
  readonly #etcd: EtcdCluster | string;
  readonly #folder: string;
  readonly #loader: Loader;
  readonly #addresses: Addresses;

  constructor(
    options: CompareOptions,
    servers: Servers,
    etcd: EtcdCluster | string,
    folder: string,
    loader: Loader,
  ) {
    this.#options = options;
    this.#servers = servers;
    this.#etcd = etcd;
    this.#folder = folder;
    this.#loader = loader;
    this.#addresses = {
      echo: servers.echo?.address ?? '',
      quorate: servers.own.disk?.addresses ?? [],
      etcd: typeof etcd === 'string' ? '' : etcd.leader,
    };
  }

  async measure(): Promise<readonly Row<ComparePhase>[]> {
    const { inFlights, tools, rounds, seconds, signal, say } = this.#options;
    for (const name of ['quorate put QUORUM', 'etcd put'] as const) {
      if (this.#absence(name) !== undefined) continue;
      await this.#loader.writeKeys(subjectOf(name, this.#addresses, 'unary'));
    }
    const phases = planCompare(inFlights, tools);
    for (const phase of phases) {
      if (!signal.aborted) await this.#load(phase, seconds * warmUpTimes);
    }
    return measure(phases, {
      ...{ rounds, signal, say, describe },
      pidsOf: ({ subject }) => this.#pidsOf(subject),
      load: (phase) => this.#load(phase, seconds),
    });
  }

  async #load(phase: ComparePhase, seconds: number): Promise<Figures | string> {
    const { subject, tool, inFlight, keys } = phase;
    const absence = this.#absence(subject);
    if (absence !== undefined) return absence;
    if (phase.tool === 'h2load' || phase.tool === 'lists') return this.#h2load(phase, seconds);
    const isTyped = tool === 'typed client';
    const isOne = isTyped || tool === 'conditional';
    const outcome = await this.#loader.run(
      subjectOf(phase.subject, this.#addresses, isTyped ? 'pipelined' : 'unary'),
      { kind: 'closed', inFlight, durationMs: seconds * 1_000 },
      describe(phase),
      { keys, connections: isOne ? 1 : connections },
    );
    return figuresOfThreads(outcome);
  }

  async #h2load(
    { subject, inFlight }: Exclude<ComparePhase, { tool: 'conditional' }>,
    seconds: number,
  ): Promise<Figures | string> {
    const { address, path, message } = wireCallOf(subject, this.#addresses);
    const bodyFile = join(this.#folder, `${subject.replaceAll(' ', '-')}.bin`);
    writeFileSync(bodyFile, envelope(message));
    const call = { address, path, bodyFile, connections, inFlight, seconds };
    const result = await runH2load(call);
    if (typeof result === 'string') return result;
    const { callsPerSecond, failed, answerBytes } = result;
    if (answerBytes < answerBytesMin(subject)) return 'h2load got errors instead of answers';
    const errors: Record<string, number> = failed === 0 ? {} : { CONNECTION_FAILED: failed };
    return { callsPerSecond, answers: callsPerSecond * seconds, errors, wrong: 0 };
  }

  /** Why this row cannot be measured. */
  #absence(subject: SubjectName): string | undefined {
    return subject.startsWith('etcd') && typeof this.#etcd === 'string' ? this.#etcd : undefined;
  }

  #pidsOf(subject: SubjectName): readonly number[] {
    if (subject === 'echo') return this.#servers.echo?.pids() ?? [];
    if (subject.startsWith('quorate')) return this.#servers.own.disk?.pids() ?? [];
    return typeof this.#etcd === 'string' ? [] : this.#etcd.pids();
  }
}

function describe({ tool, inFlight, keys, subject }: ComparePhase): string {
  const where = keys === 1 ? ' on a single key' : '';
  return `${subject}${where}, ${inFlight} in flight from ${tool}`;
}
