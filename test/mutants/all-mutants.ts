import { listMutants, listScenarioPlants } from './list-mutants.ts';
import { livenessMutants, livenessScenarioMutants } from './liveness-mutants.ts';
import {
  type Mutant,
  mutants,
  paxosMutants,
  type ScenarioPlant,
  scenarioPlants,
} from './mutants.ts';
import { importMutants, procedureMutants } from './procedure-mutants.ts';
import { ringMutants } from './ring-mutants.ts';
import { storageMutants, storageScenarioMutants } from './storage-mutants.ts';
import { watchMutants, watchScenarioPlants } from './watch-mutants.ts';
import { workloadMutants, workloadScenarioMutants } from './workload-mutants.ts';

/** Mutants that the simulator must detect. */
export const simulatorMutants: readonly Mutant[] = [
  ...mutants,
  ...paxosMutants,
  ...watchMutants,
  ...listMutants,
  ...livenessMutants,
  ...procedureMutants,
  ...storageMutants,
  ...workloadMutants,
];

/** Mutants that a named test must detect. */
export const scenarioMutants: readonly ScenarioPlant[] = [
  ...scenarioPlants,
  ...watchScenarioPlants,
  ...ringMutants,
  ...importMutants,
  ...listScenarioPlants,
  ...livenessScenarioMutants,
  ...storageScenarioMutants,
  ...workloadScenarioMutants,
];
