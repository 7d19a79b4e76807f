import type { Mutant, ScenarioMutant } from './mutant.ts';

/** Bugs that show when clocks disagree or are unconfirmed. */
export const clockMutants: readonly Mutant[] = [
  {
    name: 'refuses writes at ONE on a restarted lone node',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/protocol/clock-monitor.js',
        find: 'this.#samples.size > 0 || isInherited',
        replace: 'this.#samples.size > 0',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'full stop' },
  },
  {
    name: 'fails puts on the version bound of a fast clock',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: 'isTooFarAhead(reply.version?.clock ?? 0n, timeMs)',
        replace: 'false',
      },
    ],
    profile: { incident: 'two fast clocks' },
  },
  {
    name: 'waits to exceed the promise of a fast clock',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/coordinator/cas/acceptor-group.js',
        find: 'isTooFarAhead(reply.promised.clock, timeMs + promiseWaitMsMax)',
        replace: 'false',
      },
    ],
    profile: { replicationFactor: 3, incident: 'two fast clocks' },
  },
];

export const clockScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'trusts a clock only if a majority of the other nodes agrees',
    edits: [
      {
        file: 'src/server/protocol/clock-monitor.js',
        find: 'countNear(all, aheadMs) > this.#nodeCount / 2',
        replace: 'countNear(all, aheadMs) - 1 > (this.#nodeCount - 1) / 2',
      },
      {
        file: 'src/server/protocol/clock-monitor.js',
        find: 'this.isConfirmedByQuorum(now) || this.#isTrustedWithoutQuorum(now)',
        replace: 'this.isConfirmedByMajority(now)',
      },
    ],
    test: [
      'test/simulation/scenarios/clocks/clock-majority.slow.test.js',
      'serve TTL requests: 3 nodes',
    ],
    isRare: true,
  },
];
