import { listPlants, listScenarioPlants } from './list-mutants.ts';
import { livenessMutants, livenessScenarioMutants } from './liveness-mutants.ts';
import { type Plant, plants, type ScenarioPlant, scenarioPlants, votePlants } from './mutants.ts';
import { ringPlants } from './ring-mutants.ts';
import { watchPlants, watchScenarioPlants } from './watch-mutants.ts';

/** Mutants that the simulator must detect. */
export const simulatorMutants: readonly Plant[] = [
  ...plants,
  ...votePlants,
  ...watchPlants,
  ...listPlants,
  ...livenessMutants,
];

/** Mutants that a named test must detect. */
export const scenarioMutants: readonly ScenarioPlant[] = [
  ...scenarioPlants,
  ...watchScenarioPlants,
  ...ringPlants,
  ...listScenarioPlants,
  ...livenessScenarioMutants,
];
