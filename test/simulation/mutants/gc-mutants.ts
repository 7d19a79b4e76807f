/** Mutants of deletes, expiry and tombstone GC. */
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { busy, lossy, withCuts } from './profiles.ts';

const discardedTest = 'test/simulation/scenarios/gc/discarded-writes.long.test.js';
const prepare = 'src/server/coordinator/cas/prepare-core.js';

export const gcMutants: readonly Mutant[] = [
  {
    name: 'judges an expiry when the replies arrive',
    mode: 'dense',
    edits: [
      {
        file: 'src/server/coordinator/plan/expiry.js',
        find: ' - (clocks.clock.monotonicMs() - askedAtMs)',
        replace: '',
      },
    ],
    profile: { ...lossy, renewedTtlMs: 40, expiring: 1, faultKinds: ['pause'] },
  },
  {
    name: 'opens a GC round with a key in doubt',
    mode: 'dense',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'return !hasDoubts;',
        replace: 'return true;',
      },
    ],
    profile: { ...lossy, gcAgeMs: 700, quietKeys: 24 },
  },
  {
    name: 'deletes without a tombstone',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'const value = encodeRecord(key, record);',
        replace: 'const value = record.value && encodeRecord(key, record);',
      },
    ],
    profile: withCuts,
  },
  {
    name: 'serves values that have expired',
    edits: [
      {
        file: 'src/server/coordinator/plan/expiry.js',
        find: 'return expireTimeMs <= realtimeMs - ',
        replace: 'return expireTimeMs < 0 * ',
      },
    ],
    profile: { ...busy, expiring: 0.5, ttlMsMax: 300, writes: 0.1 },
  },
];

export const gcScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'replays hints to a rebuilding replica during an undecided round',
    edits: [
      {
        file: 'src/server/repair/threshold-exchange.js',
        find: 'await this.#mayRaise(peer)',
        replace: 'false',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-recovery.slow.test.js', 'does not let an old hint'],
  },
  {
    name: 'checks the GC thresholds of a rebuild only among the founders',
    edits: [
      {
        file: 'src/server/repair/threshold-exchange.js',
        find: 'this.#checkedAt.get(peer) === lastMove',
        replace: 'true',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-recovery.slow.test.js', 'after the cluster has grown'],
  },
  {
    name: 'refuses to join the round that would resolve its key in doubt',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'this.#joinProblem(tokens, clock)',
        replace: 'this.roundProblem(tokens)',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-recovery.slow.test.js', 'while a create is in doubt'],
  },
  {
    name: 'ends a rebuild without the closed timestamp of an undecided round',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'this.#inheritClosedTimestamps(), ',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/gc/gc-recovery.slow.test.js',
      'commits on the rebuilt replica too',
    ],
  },
  {
    name: 'continues a GC round after its replicas have changed their order',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'context.ring.onChange(() => {',
        replace:
          'context.ring.onChange((ring, before) => { if (ring.lastMove === before.lastMove) return;',
      },
      {
        file: 'src/server/gc/gc-round.js',
        find: ' || ring.current.epoch !== this.#epoch',
        replace: '',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-recovery.slow.test.js', 'isolated at its own vote'],
  },
  {
    name: 'acknowledges a chosen create that a GC threshold has discarded',
    edits: [{ file: prepare, find: ' && answers.some(isInChain)', replace: '' }],
    test: [discardedTest, 'a create, if a put follows'],
  },
  {
    name: 'lets GC pass a create that a put hides from its only replica',
    edits: [
      {
        file: 'src/server/replica/write-admission.js',
        find: 'endsAbsence && !haveSameRoot',
        replace: 'false && !haveSameRoot',
      },
    ],
    test: [discardedTest, 'a create that a put hides'],
  },
  {
    name: 'lets a full replica skip the put that hides its proposal',
    edits: [
      {
        file: 'src/server/replica/write-admission.js',
        find: 'return this.#mayHoldProposal(key);',
        replace: 'return false;',
      },
    ],
    test: [discardedTest, 'a create on a majority that missed'],
  },
  {
    name: 'purges tombstones before all replicas are repaired',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: 'if (!(await this.#copyAll()))',
        replace: 'if (false)',
      },
    ],
    test: [
      'test/simulation/scenarios/gc/tombstones.slow.test.js',
      'kept while a replica has a corrupt record',
    ],
  },
  {
    name: 'hides expired records based on the clock of one replica',
    edits: [
      {
        file: 'src/server/replica/replica-reads.js',
        find: 'return isAbsentBefore(record, this.#gcThresholds.gcThresholdOf(token));',
        replace: 'return (record.value?.expireTimeMs ?? Infinity) < this.#clock.realtimeMs();',
      },
    ],
    test: ['test/unit/server/replica/replica.test.js', 'expired below the threshold as absent'],
  },
  {
    name: 'raises GC thresholds before replicating all writes below the closed timestamp',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: "isClosed && (await this.#step('gc-settle'))",
        replace: 'isClosed',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-rounds.slow.test.js', 'loses none of them'],
  },
  {
    name: 'does not track writes during a GC round',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'round.trackedKeys.push(bytesToMapKey(key));',
        replace: '',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-rounds.slow.test.js', 'loses none of them'],
  },
  {
    name: 'reports tracked writes before they are durable',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'await gcThresholds.flushBarrier();\n        const keys = [];',
        replace: 'const keys = [];',
      },
    ],
    test: ['test/unit/server/gc/gc-participant.test.js', 'lists only durable writes'],
  },
  {
    name: 'lets a GC round settle without the tracked keys that were discarded',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'cursor < round.discarded',
        replace: 'false',
      },
    ],
    test: ['test/unit/server/gc/gc-participant.test.js', 'that it has discarded'],
  },
  {
    name: 'copies the tracked keys of a long GC round in one step',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: 'askReplica(this.#context, node, settle)',
        replace: 'undefined',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-under-load.slow.test.js', 'tracks more creates'],
  },
  {
    name: 'reports nothing while its GC scan falls behind',
    edits: [
      {
        file: 'src/server/gc/tombstone-gc.js',
        find: 'this.overdue.noteScan(progress);',
        replace: '',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-under-load.slow.test.js', 'slower than the writes'],
  },
  {
    name: 'cannot resolve a create that the GC threshold has passed',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'const isForgone =',
        replace: 'const isForgone = false &&',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-rounds.slow.test.js', 'no create fails'],
  },
  {
    name: 'leaves a failed GC round for the followers to time out',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: ": await this.#step('gc-end')",
        replace: ': false',
      },
    ],
    test: ['test/simulation/scenarios/gc/gc-rounds.slow.test.js', 'is aborted by its leader'],
  },
  {
    name: 'drops values as soon as they expire',
    edits: [
      {
        file: 'src/server/gc/gc-scan.js',
        find: ' - requestLifeMsMax - clockDriftMsMax',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/clocks/expired-values.slow.test.js',
      'while a request may still return it',
    ],
  },
];
