import { runAgedSeed } from './aged.ts';
import { runDenseSeed } from './dense.ts';
import { runIncidentSeed } from './incidents.ts';
import { runLivenessSeed } from './liveness.ts';
import { runProceduresSeed } from './procedures.ts';
import { runRestartsSeed } from './restarts.ts';
import { runSeed } from './run-seed.ts';
import { runStartupSeed } from './startup.ts';
import { runTypedSeed } from './typed.ts';

/** The simulator's modes, by the name that `--mode` takes. */
export const modes = {
  safety: runSeed,
  dense: runDenseSeed,
  typed: runTypedSeed,
  liveness: runLivenessSeed,
  aged: runAgedSeed,
  procedures: runProceduresSeed,
  startup: runStartupSeed,
  restarts: runRestartsSeed,
  incidents: runIncidentSeed,
} as const;

export type Mode = keyof typeof modes;
