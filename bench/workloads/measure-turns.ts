import { type Figures, measure, type Row } from '../support/measure.ts';
import type { Contender } from './driver.ts';

interface TurnOptions<Cluster> {
  readonly rounds: number;
  readonly signal: AbortSignal;
  readonly run: (cluster: Cluster) => Promise<Figures>;
  /** Waits for deferred work after the last turn. */
  readonly settle: () => Promise<void>;
  /** The CPU time that a cluster has used since its start. */
  readonly cpuMsOf: (cluster: Cluster) => number | undefined;
}

/**
 * Gives each cluster one turn per round. A turn's CPU time lasts until the same cluster's next turn,
 * so it includes the work that a store defers, such as checkpoints and garbage collection.
 */
export async function measureTurns<Cluster extends Pick<Contender, 'pids' | 'mainPids'>>(
  clusters: readonly Cluster[],
  { rounds, signal, run, settle, cpuMsOf }: TurnOptions<Cluster>,
): Promise<readonly Row<Cluster>[]> {
  const startsMs = new Map(clusters.map((cluster) => [cluster, [] as (number | undefined)[]]));
  const rows = await measure(clusters, {
    rounds,
    signal,
    say: () => undefined,
    describe: () => '',
    pidsOf: (cluster) => cluster.pids(),
    mainPidsOf: (cluster) => cluster.mainPids?.() ?? [],
    load: (cluster) => {
      startsMs.get(cluster)?.push(cpuMsOf(cluster));
      return run(cluster);
    },
  });
  await settle();
  return rows.map(({ phase, samples }) => {
    const marksMs = [...(startsMs.get(phase) ?? []), cpuMsOf(phase)];
    return {
      phase,
      samples: samples.map((sample, round) => {
        const [startMs, endMs] = [marksMs[round], marksMs[round + 1]];
        const isKnown = startMs !== undefined && endMs !== undefined;
        return { ...sample, serverCpuMs: isKnown ? endMs - startMs : undefined };
      }),
    };
  });
}
