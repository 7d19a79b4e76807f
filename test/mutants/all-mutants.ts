import { clientMutants, clientScenarioMutants } from './client-mutants.ts';
import { durabilityMutants, durabilityScenarioMutants } from './durability-mutants.ts';
import { gcMutants, gcScenarioMutants } from './gc-mutants.ts';
import { identityScenarioMutants } from './identity-mutants.ts';
import { incidentMutants } from './incident-mutants.ts';
import { listMutants, listScenarioMutants } from './list-mutants.ts';
import { livenessMutants, livenessScenarioMutants } from './liveness-mutants.ts';
import { membershipMutants } from './membership-mutants.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { paxosMutants, paxosScenarioMutants } from './paxos-mutants.ts';
import { importMutants, procedureMutants } from './procedure-mutants.ts';
import { proofMutants, proofScenarioMutants } from './proof-mutants.ts';
import { quorumMutants, quorumScenarioMutants } from './quorum-mutants.ts';
import { rareMutants } from './rare-mutants.ts';
import { rebuildMutants } from './rebuild-mutants.ts';
import { regressionMutants } from './regression-mutants.ts';
import { repairMutants, repairScenarioMutants } from './repair-mutants.ts';
import { ringMutants } from './ring-mutants.ts';
import { storageMutants, storageScenarioMutants } from './storage-mutants.ts';
import { watchMutants, watchScenarioMutants } from './watch-mutants.ts';
import { workloadMutants, workloadScenarioMutants } from './workload-mutants.ts';

/** Mutants that the simulator must detect. */
export const simulatorMutants: readonly Mutant[] = [
  ...quorumMutants,
  ...durabilityMutants,
  ...gcMutants,
  ...repairMutants,
  ...paxosMutants,
  ...watchMutants,
  ...listMutants,
  ...livenessMutants,
  ...procedureMutants,
  ...membershipMutants,
  ...incidentMutants,
  ...proofMutants,
  ...storageMutants,
  ...workloadMutants,
  ...clientMutants,
];

/** Mutants that a named test must detect. */
export const scenarioMutants: readonly ScenarioMutant[] = [
  ...quorumScenarioMutants,
  ...durabilityScenarioMutants,
  ...gcScenarioMutants,
  ...repairScenarioMutants,
  ...paxosScenarioMutants,
  ...identityScenarioMutants,
  ...watchScenarioMutants,
  ...ringMutants,
  ...importMutants,
  ...proofScenarioMutants,
  ...listScenarioMutants,
  ...livenessScenarioMutants,
  ...storageScenarioMutants,
  ...workloadScenarioMutants,
  ...clientScenarioMutants,
  ...rebuildMutants,
  ...rareMutants,
  ...regressionMutants,
];

/** The mutants that the slow suite runs: one or two quick ones for each guarantee. */
export const representatives: readonly string[] = [
  // Linearizability
  'treats one response as a quorum',
  'gives every increment of a batch the final sum',
  // Availability of a majority
  'leaves a pending proposal below the GC threshold',
  // Truthful outcomes
  'reports a write as not applied when its connection broke',
  // Durability
  'acknowledges before the flush',
  // Deletes and expiry
  'purges tombstones before all replicas are repaired',
  'serves values that have expired',
  // Locks
  'lets a lock holder trust its lease for longer than the TTL',
  // Lists and watches
  'lists from one replica and ignores the witnesses',
  'advances a watch position past undelivered changes',
  // Ring changes
  'asks only the old replicas of a joint token',
  // Rebuilds and restores
  'rebuilds a disk without copying accepted proposals',
  'lets an import undo a delete from before a snapshot restore',
  // Rejection of stale disks
  'accepts a rolled-back disk after enough restarts',
];
