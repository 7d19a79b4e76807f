import { SeededRandom } from '../support/simulated-time.ts';
import { Load } from './load.ts';
import { NemesisCluster } from './nemesis-cluster.ts';
import { callerOf, type NemesisOptions } from './run-nemesis.ts';
import { SteadyWorkload } from './steady-workload.ts';

/** Newly started processes are slow. */
const warmUpMs = 5_000;
const measureMs = 5_000;
/** The rest of the capacity is for restarts, repairs and procedures, which run beside the load. */
const usedShare = 1 / 8;
/** A higher rate makes the history of a long run too large to check. */
const rateMax = 2_000;

export interface Calibration {
  /** Successful calls per second of a saturated, healthy cluster. */
  readonly capacity: number;
  /** Calls per second that this machine should sustain during faults. */
  readonly rate: number;
}

/** Saturates a separate cluster, so that a run is the same whether its rate was chosen or given. */
export async function calibrate(options: Omit<NemesisOptions, 'rate'>): Promise<Calibration> {
  const cluster = await NemesisCluster.start(options);
  try {
    const caller = await callerOf(cluster, options);
    const workload = new SteadyWorkload(new SeededRandom(options.seed));
    const load = new Load(workload, [caller], { rate: 0, warmUpMs: 0 });
    await load.saturate(warmUpMs);
    const capacity = Math.round(await load.saturate(measureMs));
    await caller.stop();
    const rate = Math.max(Math.round((capacity * usedShare) / 10) * 10, 10);
    return { capacity, rate: Math.min(rate, rateMax) };
  } finally {
    await cluster.stop();
  }
}
