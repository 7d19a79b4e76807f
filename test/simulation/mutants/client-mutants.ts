/** Bugs in what the typed client retries, and in what it then tells its caller. */
import type { Profile } from '../simulator/profile.ts';
import type { Edit, Mutant, ScenarioMutant } from './mutant.ts';

const retryPolicy = 'src/client/routing/retry-policy.js';
const call = 'src/client/routing/call.js';
const repeatableWrite = 'src/client/routing/repeatable-write.js';
const createFailover = 'src/client/routing/create-failover.js';
const pipelineSender = 'src/client/routing/pipeline-sender.js';
const create = 'src/locks/create.js';

/** The whole cluster fails, often for longer than any call retries. */
const outage: Partial<Profile> = {
  durationMs: 1_000,
  delayMsMax: 8,
  timeoutsMs: [500],
  faults: 1,
  faultKinds: ['kill-all'],
  faultMsMax: 30_000,
};

function mutant(name: string, edit: Edit, profile: Partial<Profile> = {}): Mutant {
  return { name, edits: [edit], mode: 'typed', profile };
}

export const clientMutants: readonly Mutant[] = [
  {
    // The defect of 0.4.0: the estimate counts a record that the response does not carry.
    name: 'refuses an applied conditional write when the response quota is full',
    edits: [
      {
        file: 'src/wire/codecs/pipeline-response-codec.js',
        find: '{ ...record.value, bytes: noBytes }',
        replace: 'record.value',
      },
      {
        file: 'src/server/api/grpc/pipeline-session.js',
        find: 'requireCapacityFor(bytes, execution)',
        replace: 'requireCapacityFor(bytes)',
      },
      {
        file: 'src/server/api/request/call-context.js',
        find: 'execution?.errorFor(thrown) ?? ',
        replace: '',
      },
    ],
    mode: 'typed',
    profile: {},
  },
  mutant('has a client that resends a write whose response was lost', {
    file: retryPolicy,
    find: "isWrite ? 'final' : 'elsewhere'",
    replace: "'elsewhere'",
  }),
  mutant('has a client that resends a write that its node reported as uncertain', {
    file: retryPolicy,
    find: '!error.retryable || isUncertain',
    replace: '!error.retryable',
  }),
  mutant('has a client that hedges writes', {
    file: call,
    find: 'this.#context.slowReads?.watch(this, nowMs);',
    replace: ';\nthis.#context.slowReads?.watch(this, nowMs);',
  }),
  mutant('has a client that retries a conditional write without its attempt', {
    file: call,
    find: 'this.outgoing = retry ?? this.outgoing;',
    replace: '',
  }),
  mutant(
    'has a client that forgets an uncertain attempt when the retry fails',
    {
      file: call,
      find: 'this.#uncertainError = failure.error;',
      replace: ';',
    },
    outage,
  ),
  mutant('has a client that reports a cancelled write as not applied', {
    file: call,
    find: 'this.#isSent || this.#uncertainError !== undefined',
    replace: 'this.#uncertainError !== undefined',
  }),
  mutant('has a client that reports a write without a response as not applied', {
    file: call,
    find: 'mayHaveApplied: isSent',
    replace: 'mayHaveApplied: false',
  }),
  mutant('has a client that resends a lost conditional write without any attempt', {
    file: repeatableWrite,
    find: 'return attempt === undefined',
    replace: "return attempt === undefined && fate !== 'lost'",
  }),
  mutant('has a client that takes a broken pipeline for a drained one', {
    file: pipelineSender,
    find: 'if (error !== undefined)',
    replace: 'if (false)',
  }),
  mutant('has a client that reports the writes of a broken pipeline as not applied', {
    file: pipelineSender,
    find: "fateOfSent === 'lost' && attempt.outgoing.kind !== 'get'",
    replace: 'false',
  }),
  mutant('has a client that repeats an update whose write is uncertain', {
    file: 'src/client/keys/update.js',
    find: 'await view.put(key, value, putOptions);',
    replace:
      'await view.put(key, value, putOptions).catch(async () => ({ current: await view.getEntry(key, startRequest(tries)) }));',
  }),
  mutant('has a client that repeats an uncertain write of putMany', {
    file: 'src/client/keys/bulk-write.js',
    find: '!error.retryable || error.mayHaveApplied',
    replace: '!error.retryable',
  }),
  mutant('has a client that repeats an increment after a lost connection', {
    file: 'src/client/keys/increment.js',
    find: 'return calls.make(outgoing, timeoutMs, signal, sumOf)',
    replace: `const endMs = calls.clock.monotonicMs() + timeoutMs;
      return calls.make(outgoing, timeoutMs, signal, sumOf).catch((error) => {
        if (error.code !== 'CONNECTION_FAILED') throw error;
        return calls.make(outgoing, endMs - calls.clock.monotonicMs(), signal, sumOf);
      })`,
  }),
  mutant('has a recipe that does not recognize the key that its lost put created', {
    file: create,
    find: 'if (!isHeldBy(holder, current))',
    replace: 'if (true)',
  }),
  mutant(
    'has a claim that denies its work when the result cannot be stored',
    {
      file: 'src/client/recipes/lease.js',
      find: 'await afterEffect(',
      replace: 'await (',
    },
    outage,
  ),
];

const repeatedWrites = 'test/unit/client/routing/repeated-writes.test.js';
const failoverTest = 'test/unit/client/routing/create-failover.test.js';

/** These need two unlikely failures within one call, or a backlog of thousands of calls. */
export const clientScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'has a client that reuses an outdated attempt after a lost retry',
    edits: [
      {
        file: repeatableWrite,
        find: 'isLost && conditional.version !== undefined',
        replace: "fate === 'lost'",
      },
    ],
    test: [repeatedWrites, 'reuses an attempt after a lost retry only with ifVersion'],
  },
  {
    name: 'has a client that reports its own overload after an uncertain attempt',
    edits: [{ file: call, find: 'return this.#fail(this.#uncertainError);', replace: ';' }],
    test: [repeatedWrites, 'stays uncertain if overload prevents the retry'],
  },
  {
    name: 'has a client that forgets the uncertain copy of a create',
    edits: [{ file: createFailover, find: '!failure?.mayHaveApplied', replace: 'true' }],
    test: [failoverTest, 'is uncertain if either copy is'],
  },
  {
    name: 'has a client that denies a create while its other copy is in flight',
    edits: [{ file: createFailover, find: '--open === 0', replace: 'true' }],
    test: [failoverTest, 'is uncertain if either copy is'],
  },
  {
    name: 'has a client that denies a registration that its frozen node has stored',
    edits: [
      {
        file: 'src/client/recipes/registered-key.js',
        find: 'isDeepStrictEqual(current.value, value)',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/faults/silent-node.slow.test.js',
      'is not denied when the later puts are refused',
    ],
  },
  {
    name: 'has a client that deletes the key of a create that failed over',
    edits: [
      {
        file: 'src/client/routing/create-failover.js',
        find: '!outcome.applied || version === reported',
        replace: '!outcome.applied || (version === reported && open < 2)',
      },
    ],
    test: [
      'test/simulation/scenarios/locks/lock-retries.test.js',
      'after its create has failed over',
    ],
    isRare: true,
  },
  {
    name: 'has a client that keeps sending gets to a stalled node',
    edits: [
      {
        file: 'src/client/routing/cluster-links.js',
        find: 'this.stalled.hasOne(nowMs)',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/faults/degraded-replicas.test.js',
      'sends its gets elsewhere',
    ],
  },
  {
    name: 'has a client that keeps sending lists to a stalled node',
    edits: [
      {
        file: 'src/client/routing/cluster-links.js',
        find: '[healthy, others, responsive]',
        replace: '[others, responsive]',
      },
    ],
    test: [
      'test/simulation/scenarios/faults/degraded-replicas.test.js',
      'sends its lists elsewhere',
    ],
  },
];
