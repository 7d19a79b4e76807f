import type { Mutant, ScenarioMutant } from './mutant.ts';

const core = 'src/server/coordinator/cas/conditional-core.js';
const scenarios = 'test/simulation/scenarios/clocks/ttl-changes.slow.test.js';

/** Bugs in `Expire`. */
export const expireMutants: readonly Mutant[] = [
  {
    name: 'lets Expire restore the value that it has read',
    edits: [
      {
        file: 'src/server/coordinator/cas/change.js',
        find: 'keptValue(base, readVersion) :',
        replace: 'change.value :',
      },
    ],
    profile: { expirers: 6, restMsMax: 50 },
  },
  {
    name: 'lets Expire shorten the lease of another holder',
    edits: [
      {
        file: 'src/server/coordinator/cas/expire.js',
        find: 'refuseLease(key, current.record);',
        replace: '',
      },
    ],
    profile: { lockers: 4 },
  },
];

export const expireScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'lets Expire revive an expired key',
    edits: [
      {
        file: 'src/server/coordinator/cas/expire.js',
        find: 'readVersion: version',
        replace: 'readVersion: undefined',
      },
    ],
    test: [scenarios, 'does not revive a key that expires after the read'],
    isRare: true,
  },
  {
    name: 'withdraws a TTL change because an older record than its base is absent',
    edits: [
      {
        file: core,
        find: '(this.#baseExpireTimeMs ?? Infinity)',
        replace: '(base.record?.value ? (base.record.value.expireTimeMs ?? Infinity) : 0)',
      },
    ],
    test: [scenarios, 'does not erase a put'],
    isRare: true,
  },
];
