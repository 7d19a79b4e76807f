import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../support/processes.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { BackupOperator, BackupStep } from './backup-operator.ts';
import type { Range } from './faults.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import type { RecordPhase } from './report.ts';
import type { RingOperator, RingStep } from './ring-operator.ts';

export type Procedure = RingStep | BackupStep | 'rebuild';

export interface ProceduresOptions {
  readonly kinds: readonly Procedure[];
  /** The pause before each procedure. */
  readonly restMs: Range;
  /** How often each procedure must be attempted, even if the faults end earlier. */
  readonly roundsMin: number;
}

interface ProceduresComponents {
  readonly cluster: NemesisCluster;
  readonly random: SeededRandom;
  readonly phase: RecordPhase;
  readonly log: (line: string) => void;
  readonly ring: RingOperator;
  readonly backups: BackupOperator;
}

/** Procedures that run one after the other, in a loop. */
interface Lane {
  readonly steps: readonly Procedure[];
  /** An extra pause between rounds. */
  readonly roundGapMs: number;
}

const lanes: readonly Lane[] = [
  // A round returns the ring to its size. Snapshots are refused during a ring change.
  {
    steps: [
      'join',
      'replicas up',
      'snapshot',
      'replicas down',
      'move',
      'replace',
      'leave',
      'abort',
      'pause',
      'leave',
    ],
    roundGapMs: 0,
  },
  { steps: ['import', 'import as new', 'export'], roundGapMs: 0 },
  // No fault is injected during a rebuild, so the gap leaves most of the time to the faults.
  { steps: ['rebuild'], roundGapMs: 150_000 },
];

export const allProcedures: readonly Procedure[] = [
  ...new Set(lanes.flatMap(({ steps }) => steps)),
];

const rebuiltMsMax = 180_000;
const pollEveryMs = 200;
const heartbeatsMs = 1_000;

/**
 * Runs operator procedures in concurrent lanes, so that they overlap with each other and with the
 * faults. A lane ends at its first failure, because its later steps assume that the earlier ones
 * completed.
 */
export class Procedures {
  /** How often each scheduled procedure has completed. */
  readonly completed: Record<string, number>;
  readonly failures: string[] = [];
  readonly #components: ProceduresComponents;
  readonly #options: ProceduresOptions;
  #roundsMin: number;
  #isEnding = false;
  #running: Promise<unknown> | undefined;

  constructor(components: ProceduresComponents, options: ProceduresOptions) {
    this.#components = components;
    this.#options = options;
    this.#roundsMin = options.roundsMin;
    this.completed = Object.fromEntries(options.kinds.map((kind) => [kind, 0]));
  }

  start(): void {
    this.#running = Promise.all(lanes.map((lane) => this.#runLane(lane)));
  }

  /** Waits for the running procedures and the required rounds. */
  async finish(): Promise<void> {
    this.#isEnding = true;
    await this.#running;
  }

  /** Waits only for the running procedures. */
  cancel(): Promise<void> {
    this.#roundsMin = 0;
    return this.finish();
  }

  async #runLane(lane: Lane): Promise<void> {
    const { random, log } = this.#components;
    const {
      kinds,
      restMs: [restMsMin, restMsMax],
    } = this.#options;
    const steps = lane.steps.filter((step) => kinds.includes(step));
    for (let round = 0; steps.length > 0; round++) {
      const isOver = () => this.#isEnding && round >= this.#roundsMin;
      for (const [index, step] of steps.entries()) {
        const gapMs = index === 0 && round > 0 ? lane.roundGapMs : 0;
        const dueMs =
          performance.now() + gapMs + restMsMin + random.below(restMsMax - restMsMin + 1);
        while (!isOver() && performance.now() < dueMs) await sleep(pollEveryMs);
        if (isOver()) return;
        try {
          if (await this.#take(step)) this.completed[step] = (this.completed[step] ?? 0) + 1;
        } catch (error: unknown) {
          const failure = `the procedure "${step}" failed: ${error}`;
          this.failures.push(failure);
          return log(failure);
        }
      }
    }
  }

  /** @returns whether the procedure completed; see {@link RingOperator.take}. */
  async #take(step: Procedure): Promise<boolean> {
    const { ring, backups } = this.#components;
    switch (step) {
      case 'rebuild':
        await this.#rebuild();
        return true;
      case 'import':
      case 'import as new':
      case 'export':
      case 'snapshot':
        await backups.take(step);
        return true;
      default:
        return ring.take(step);
    }
  }

  #rebuild(): Promise<void> {
    const { cluster, random, phase } = this.#components;
    return cluster.outages.exclusively(async (setVictim) => {
      const { nodes } = await cluster.describe();
      const owns = (name: string) =>
        nodes.some((node) => node.name === name && node.tokensOwned > 0);
      const victim = random.pick(cluster.names.filter(owns));
      setVictim(victim);
      await phase('disk loss', 'fault', () => cluster.startRebuild(victim), victim);
      const isRebuilt = async () => {
        await sleep(pollEveryMs);
        const view = await cluster.outages.retry(() => cluster.client(victim).describeCluster());
        return view.rebuild === undefined;
      };
      const rebuild = async () => {
        await until(`${victim} is rebuilt`, isRebuilt, rebuiltMsMax);
        // Peers learn from a heartbeat that the node serves reads again.
        await sleep(heartbeatsMs);
      };
      await phase('rebuild', 'operator', rebuild, victim);
    });
  }
}
