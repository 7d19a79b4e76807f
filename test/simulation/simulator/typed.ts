/** The typed mode: like the safety mode, but every caller uses the typed client. */
import type { Profile } from './profile.ts';
import { type RunOptions, type RunOutcome, runSeed } from './run-seed.ts';
import { hasSmallLimits } from './scarcity.ts';

/** Only typed callers, on a small cluster with the seed's own faults. */
const typedProfile: Partial<Profile> = {
  nodes: 3,
  typedCallers: 12,
  durationMs: 3_000,
  clients: 0,
  lockers: 0,
  expirers: 0,
  listers: 0,
  watchers: 0,
  bulkKeys: 0,
};

export function runTypedSeed(options: RunOptions): Promise<RunOutcome> {
  const drawn = { ...typedProfile, hasSmallLimits: hasSmallLimits(options) };
  return runSeed({ ...options, profile: { ...drawn, ...options.profile } });
}
