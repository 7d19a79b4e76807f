import { listPlants, listScenarioPlants } from './list-plants.ts';
import { livenessMutants, livenessScenarioMutants } from './liveness-mutants.ts';
import { type Plant, plants, type ScenarioPlant, scenarioPlants, votePlants } from './plants.ts';
import { ringPlants } from './ring-plants.ts';
import { watchPlants, watchScenarioPlants } from './watch-plants.ts';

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
