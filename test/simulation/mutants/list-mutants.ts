import type { Profile } from '../simulator/profile.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { withCuts } from './profiles.ts';

/** Mutants of the list operation; see {@link Mutant}. */

const core = 'src/server/coordinator/list/list-core.js';

const listing: Partial<Profile> = {
  ...withCuts,
  mode: 'NONE',
  clients: 6,
  listers: 6,
  watchers: 0,
};

export const listMutants: readonly Mutant[] = [
  {
    name: 'lists from one replica and ignores the witnesses',
    edits: [
      { file: core, find: 'return witnesses.every(', replace: 'return true || witnesses.every(' },
    ],
    profile: listing,
  },
  {
    name: 'lists a partial write without completing it',
    edits: [
      {
        file: core,
        find: 'isUnanimous ? record : undefined',
        replace: 'record',
      },
    ],
    profile: listing,
  },
];

const everyKeyOnce = [
  'test/simulation/scenarios/watches/lists.slow.test.js',
  'returns every key once and in order, in both directions',
] as const;

export const listScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'coalesces a list with a read that started earlier',
    edits: [
      {
        file: 'src/base/request-coalescer.js',
        find: 'const waiting = this.#waiting.get(name);',
        replace: 'const waiting = this.#newest.get(name);',
      },
    ],
    test: [
      'test/simulation/scenarios/watches/lists.slow.test.js',
      'includes all earlier acknowledged writes despite a concurrent list of the same keys',
    ],
  },
  {
    name: 'treats a corrupt record on a witness as absent',
    edits: [
      { file: core, find: '[source, ...witnesses].every(isIntact)', replace: 'isIntact(source)' },
    ],
    test: [
      'test/simulation/scenarios/watches/lists.slow.test.js',
      'includes a key that is missing on one replica and corrupt on another',
    ],
  },
  {
    name: 'merges list slices that end at different keys',
    edits: [
      { file: core, find: 'if (this.#slices.size === 0 && !isUniform)', replace: 'if (false)' },
      { file: core, find: 'this.#slices.clear();', replace: '' },
    ],
    test: everyKeyOnce,
  },
  {
    name: 'starts each list batch with the last key of the previous batch',
    edits: [
      {
        file: 'src/server/coordinator/list/page-reader.js',
        find: 'rangeBehind(all, last, isReverse)',
        replace: '{ ...all, start: last }',
      },
    ],
    test: everyKeyOnce,
  },
  {
    name: 'lets a list wait for a silent replica until its slice times out',
    edits: [
      {
        file: 'src/server/coordinator/list/silent-replicas.js',
        find: 'if (node === own)',
        replace: 'if (true)',
      },
    ],
    test: [
      'test/simulation/scenarios/faults/silent-replicas.slow.test.js',
      'turns to another replica promptly',
    ],
  },
  {
    name: 'omits keys that the source replica missed from a list',
    edits: [
      {
        file: 'src/server/coordinator/list/list-core.js',
        find: 'holdersOf(record.key)?.set(node, record);',
        replace:
          'if (node === [...slices.keys()][0] || found.has(record.mapKey)) holdersOf(record.key)?.set(node, record);',
      },
    ],
    test: [
      'test/simulation/scenarios/watches/lists.slow.test.js',
      'includes keys that one of the queried replicas missed',
    ],
    isRare: true,
  },
];
