/** Simulator settings that several mutants share. */
import type { Profile } from '../simulator/profile.ts';

/** Disables the costly parts of a run that a seed might otherwise add. */
export const clientsOnly: Partial<Profile> = {
  lockers: 0,
  listers: 0,
  watchers: 0,
  hasZookeeper: false,
};

export const busy: Partial<Profile> = {
  ...clientsOnly,
  nodes: 4,
  replicationFactor: 3,
  keys: [7],
  isMixed: false,
  clients: 12,
  durationMs: 3_000,
  restMsMax: 20,
  deletes: 0.2,
  expiring: 0,
  delayMsMax: 8,
  faults: 0,
};

/** The `dense` mode with faults of single messages, on three nodes. */
export const lossy: Partial<Profile> = {
  ...clientsOnly,
  isLossy: true,
  nodes: 3,
  replicationFactor: 3,
  faultKinds: ['kill'],
  hasSmallLimits: false,
};

export const withKills: Partial<Profile> = {
  ...busy,
  flushMsMax: 25,
  faults: 6,
  faultKinds: ['kill', 'kill-all'],
  faultMsMax: 1_500,
};

export const withCuts: Partial<Profile> = {
  ...busy,
  faults: 6,
  faultKinds: ['isolate', 'cut', 'reset', 'pause'],
  faultMsMax: 1_500,
};

/** One second of unconditional calls on a healthy cluster. */
export const brief: Partial<Profile> = {
  ...busy,
  nodes: 3,
  durationMs: 1_000,
  lingerMs: 0,
  writes: 0.5,
  conditional: 0,
  counters: 0,
  slowFrames: 0,
  slowFlushes: 0,
};

/** Slow and uneven flushes leave a write on a single replica for the duration of several reads. */
export const partialWrites: Partial<Profile> = {
  ...brief,
  nodes: 4,
  writes: 0.1,
  delayMsMax: 3,
  flushMsMax: 100,
};

/** A node of an otherwise idle cluster misses the only write to each of many keys. */
export const missedWrites: Partial<Profile> = { ...brief, clients: 1, missedWrites: 60 };

export const beyondTheLimit: Partial<Profile> = {
  ...missedWrites,
  mode: 'HINTED-HANDOFF',
  hintLimits: { hintsPerTargetMax: 1 },
};

/** Contended conditional writes on few keys. */
export const voting: Partial<Profile> = {
  ...busy,
  nodes: 3,
  conditional: 0.9,
  counters: 0,
  clients: 12,
  restMsMax: 60,
  deletes: 0.2,
  timeoutsMs: [150, 500],
  delayMsMax: 8,
  slowFrames: 0.02,
};

export const votingWithCuts: Partial<Profile> = {
  ...voting,
  faults: 8,
  faultKinds: ['isolate', 'cut', 'reset', 'pause', 'kill'],
  faultMsMax: 600,
};
