import type { Edit, Mutant, ScenarioMutant } from './mutant.ts';

const dense = { mode: 'dense', profile: { isLossy: false } } as const;
const outcomeCache = 'src/server/storage/records/outcome-cache.js';
const overloadedQueues = 'test/simulation/scenarios/storage/overloaded-queues.slow.test.js';
const write = 'src/server/coordinator/quorum/write-operation.js';

/** As in 1.0.1, the disk queue refuses an expired write while that write is queueing its hint. */
const reentrantQueue: readonly Edit[] = [
  {
    file: 'src/server/storage/tables/disk-queue.js',
    find: 'this.#waitingBytes += writes.bytes;\n        }',
    replace: `this.#waitingBytes += writes.bytes; }
      if (!this.isInside) { this.isInside = true; this.#advance(); this.isInside = false; }`,
  },
  {
    file: write,
    find: "this.#end();\n        this.#hint('all');",
    replace: "this.#hint('all'); this.#end();",
  },
  { file: write, find: "assert(this.#phase !== 'ended', 'a write ends once');", replace: '' },
];

/** Bugs in the proof that a proposal was never chosen. Release 0.4.0 had the first one. */
export const outcomeMutants: readonly Mutant[] = [
  {
    ...dense,
    name: 'treats all ballots of a node as those of one request',
    edits: [
      {
        file: outcomeCache,
        find: 'compareVersions(outcome.firstBallot, ballot) !== 0',
        replace: 'outcome.firstBallot.node !== ballot.node',
      },
    ],
  },
  {
    ...dense,
    name: 'denies a proposal that it accepted before a restart',
    edits: [{ file: outcomeCache, find: "isComplete ? 'never' : 'forgotten'", replace: "'never'" }],
  },
  {
    ...dense,
    name: 'reports a write as not applied once its own ballot has lost',
    edits: [
      {
        file: 'src/server/coordinator/cas/conditional-core.js',
        find: 'return this.#own !== undefined;',
        replace: 'return this.#own !== undefined && this.#ownBallots.lost().length === 0;',
      },
    ],
  },
  {
    name: 'has a client that draws a new request ID after a lost response',
    mode: 'typed',
    profile: {},
    edits: [
      {
        file: 'src/client/routing/call.js',
        find: 'const retry = idempotentRetry(this.outgoing, failure);',
        replace: `if (failure.fate === 'lost') this.outgoing = withRequestId(this.outgoing, this.#context.random);
          const retry = idempotentRetry(this.outgoing, failure);`,
      },
    ],
  },
];

export const outcomeScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'takes any ballot of its node for one that it has lost',
    edits: [
      {
        file: 'src/server/coordinator/cas/prepare-core.js',
        find: 'compareVersions(each, ballot) === 0',
        replace: 'each.node === ballot?.node',
      },
    ],
    test: ['test/unit/server/coordinator/cas/prepare-core.test.js', 'a ballot of another request'],
  },
  {
    name: 'names the ballot of a proposal that it also accepted before a restart',
    edits: [
      {
        file: 'src/server/storage/records/outcome-cache.js',
        find: '!isComplete || own',
        replace: 'own',
      },
    ],
    test: ['test/unit/server/storage/records/votes.test.js', 'accepted again after a restart'],
    isRare: true,
  },
  {
    name: 'reports a put as not applied while it keeps a hint for it',
    edits: reentrantQueue,
    test: [overloadedQueues, 'after it was reported as not applied'],
    isRare: true,
  },
  {
    name: 'ends a put twice, and never becomes idle',
    edits: reentrantQueue,
    test: [overloadedQueues, 'ends once'],
    isRare: true,
  },
];
