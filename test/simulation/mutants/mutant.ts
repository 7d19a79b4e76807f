import type { Mode } from '../simulator/modes.ts';
import type { Profile } from '../simulator/profile.ts';

/**
 * A plausible bug, injected by editing a line or two of compiled code. The simulator must detect
 * every mutant: a survivor reveals a gap in its checks.
 */
export interface Mutant {
  /** What the broken cluster does. */
  readonly name: string;
  readonly edits: readonly Edit[];
  /** `safety` by default. */
  readonly mode?: Mode | undefined;
  /** Settings under which at least one seed in five exposes the bug. The search starts at 0. */
  readonly profile: Partial<Profile>;
}

export interface Edit {
  /** Relative to the build output directory. */
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** A mutant that random histories trigger too rarely, so a specific test must detect it. */
export interface ScenarioMutant {
  readonly name: string;
  readonly edits: readonly Edit[];
  /** The compiled test file, and part of the name of the test that must fail. */
  readonly test: readonly [file: string, words: string];
  /** The simulator detects it too, but in too few seeds, or too slowly, for every release check. */
  readonly isRare?: true;
}
