import type { Profile } from '../simulation/profile.ts';
import { type Mutant, type ScenarioPlant, withCuts } from './mutants.ts';

/** Bugs that could be in lists; see {@link Mutant}. */

const core = 'src/server/coordinator/list/list-core.js';

const listing: Partial<Profile> = {
  ...withCuts,
  mode: 'NONE',
  clients: 6,
  listers: 6,
  watchers: 0,
};

/** So many that a node misses the first write of some. */
const manyKeys = Array.from({ length: 60 }, (_, index) => index);

export const listMutants: readonly Mutant[] = [
  {
    name: 'lists what one replica holds, whatever the others say',
    edits: [
      { file: core, find: 'return witnesses.every(', replace: 'return true || witnesses.every(' },
    ],
    profile: listing,
  },
  {
    name: 'lists a value that only one replica holds, and does not finish it',
    edits: [
      {
        file: core,
        find: 'held?.holders === slices.length && !doubtful.has(name)',
        replace: 'held !== undefined',
      },
    ],
    profile: listing,
  },
  {
    name: 'leaves out of a list what its source has missed',
    edits: [
      {
        file: core,
        find: 'else if (isCovered(key))',
        replace: 'else if (false)',
      },
    ],
    profile: { ...listing, nodes: 3, keys: manyKeys, writes: 0.5, deletes: 0 },
  },
];

const everyKeyOnce = [
  'test/scenarios/lists.test.js',
  'has every key once and in order, forwards and backwards',
] as const;

export const listScenarioPlants: readonly ScenarioPlant[] = [
  {
    name: 'shares with a list what was read before it began',
    edits: [
      {
        file: 'src/base/request-coalescer.js',
        find: 'const waiting = this.#waiting.get(name);',
        replace: 'const waiting = this.#newest.get(name);',
      },
    ],
    test: [
      'test/scenarios/lists.test.js',
      'has what was acknowledged before it began, though another list is reading the same keys',
    ],
  },
  {
    name: 'takes a damaged record of a witness for none',
    edits: [
      { file: core, find: '[source, ...witnesses].every(isWhole)', replace: 'isWhole(source)' },
    ],
    test: [
      'test/scenarios/lists.test.js',
      'has what one replica has missed and the other holds in a damaged record',
    ],
  },
  {
    name: 'merges what nodes have listed up to different keys',
    edits: [
      { file: core, find: 'if (this.#slices.size === 0)', replace: 'if (false)' },
      { file: core, find: 'this.#slices.clear();', replace: '' },
    ],
    test: everyKeyOnce,
  },
  {
    name: 'begins each stretch of a list with the last key of the one before',
    edits: [
      {
        file: 'src/server/coordinator/list/list-operation.js',
        find: 'rangeBehind(all, last, isReverse)',
        replace: '{ ...all, start: last }',
      },
    ],
    test: everyKeyOnce,
  },
];
