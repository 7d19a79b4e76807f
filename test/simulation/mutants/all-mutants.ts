import { clientMutants, clientScenarioMutants } from './client-mutants.ts';
import { clockMutants, clockScenarioMutants } from './clock-mutants.ts';
import { counterMutants } from './counter-mutants.ts';
import { durabilityMutants, durabilityScenarioMutants } from './durability-mutants.ts';
import { expireMutants, expireScenarioMutants } from './expire-mutants.ts';
import { exportMutants, exportScenarioMutants } from './export-mutants.ts';
import { gcMutants, gcScenarioMutants } from './gc-mutants.ts';
import { hintMutants, hintScenarioMutants } from './hint-mutants.ts';
import { identityMutants, identityScenarioMutants } from './identity-mutants.ts';
import { listMutants, listScenarioMutants } from './list-mutants.ts';
import { livenessMutants, livenessScenarioMutants } from './liveness-mutants.ts';
import { lockMutants, lockScenarioMutants } from './lock-mutants.ts';
import { membershipMutants, membershipScenarioMutants } from './membership-mutants.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { outcomeMutants, outcomeScenarioMutants } from './outcome-mutants.ts';
import { paxosMutants, paxosScenarioMutants } from './paxos-mutants.ts';
import { importMutants, procedureMutants } from './procedure-mutants.ts';
import { quorumMutants, quorumScenarioMutants } from './quorum-mutants.ts';
import { rebuildMutants, rebuildScenarioMutants } from './rebuild-mutants.ts';
import { repairMutants, repairScenarioMutants } from './repair-mutants.ts';
import { restoreScenarioMutants } from './restore-mutants.ts';
import { ringMutants, ringScenarioMutants } from './ring-mutants.ts';
import { simulatorScenarioMutants } from './simulator-mutants.ts';
import { storageMutants, storageScenarioMutants } from './storage-mutants.ts';
import { transactionRuleMutants } from './transaction-rule-mutants.ts';
import { watchMutants, watchScenarioMutants } from './watch-mutants.ts';

/** Mutants that the simulator must detect. */
export const simulatorMutants: readonly Mutant[] = [
  ...clientMutants,
  ...clockMutants,
  ...counterMutants,
  ...expireMutants,
  ...durabilityMutants,
  ...exportMutants,
  ...gcMutants,
  ...hintMutants,
  ...identityMutants,
  ...listMutants,
  ...livenessMutants,
  ...lockMutants,
  ...membershipMutants,
  ...outcomeMutants,
  ...paxosMutants,
  ...procedureMutants,
  ...quorumMutants,
  ...rebuildMutants,
  ...repairMutants,
  ...ringMutants,
  ...storageMutants,
  ...watchMutants,
];

/** Mutants that a named test must detect. */
export const scenarioMutants: readonly ScenarioMutant[] = [
  ...clientScenarioMutants,
  ...clockScenarioMutants,
  ...durabilityScenarioMutants,
  ...exportScenarioMutants,
  ...gcScenarioMutants,
  ...hintScenarioMutants,
  ...identityScenarioMutants,
  ...listScenarioMutants,
  ...livenessScenarioMutants,
  ...lockScenarioMutants,
  ...membershipScenarioMutants,
  ...outcomeScenarioMutants,
  ...paxosScenarioMutants,
  ...expireScenarioMutants,
  ...importMutants,
  ...quorumScenarioMutants,
  ...rebuildScenarioMutants,
  ...repairScenarioMutants,
  ...restoreScenarioMutants,
  ...ringScenarioMutants,
  ...simulatorScenarioMutants,
  ...storageScenarioMutants,
  ...transactionRuleMutants,
  ...watchScenarioMutants,
];

/** The mutants that the slow suite runs, to show that the main checks still work. */
export const representatives: readonly string[] = [
  'treats one response as a quorum',
  'reports a write as not applied when its connection broke',
  'acknowledges before the flush',
  'purges tombstones before all replicas are repaired',
  'lists from one replica and ignores the witnesses',
];
