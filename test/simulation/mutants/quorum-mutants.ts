/** Mutants that break the linearizability or the outcomes of unconditional requests. */
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { brief, busy, partialWrites, withCuts } from './profiles.ts';

const read = 'src/server/coordinator/quorum/read-core.js';
const write = 'src/server/coordinator/quorum/write-operation.js';

export const quorumMutants: readonly Mutant[] = [
  {
    name: 'treats one response as a quorum',
    edits: [
      {
        file: 'src/model/consistency-level.js',
        find: 'return Math.floor(replicas / 2) + 1;',
        replace: 'return 1;',
      },
    ],
    profile: busy,
  },
  {
    name: 'skips the write-back of a version that only one replica holds',
    edits: [
      {
        file: read,
        find: 'if (!this.#plan.isLinearizable || this.#isHeldBy(this.#plan.quorums, record.version)) {',
        replace: 'if (true) {',
      },
    ],
    profile: partialWrites,
  },
  {
    name: 'counts stale replicas as holding the newest version',
    edits: [
      {
        file: read,
        find: 'const holds = (node) => compareVersions(this.#held.get(node), version) === 0;',
        replace: 'const holds = (node) => this.#held.has(node);',
      },
    ],
    profile: partialWrites,
  },
  {
    name: 'writes at QUORUM without asking for versions first',
    edits: [
      {
        file: write,
        find: 'if (!this.#plan.isLinearizable || this.#request.version !== undefined) {',
        replace: 'if (true) {',
      },
    ],
    profile: { ...brief, clockSkewMsMax: 100 },
  },
  {
    name: 'does not advance its hybrid clock past observed versions',
    edits: [
      {
        file: write,
        find: '!hybridClock.observe(newestSeen.clock, realtimeMs)',
        replace: 'newestSeen.clock === 0n',
      },
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'this.#context.hybridClock.observe(record.version.clock, realtimeMs);',
        replace: '',
      },
    ],
    profile: { ...busy, clockSkewMsMax: 240 },
  },
  {
    name: 'counts one acknowledgement twice',
    edits: [
      {
        file: 'src/server/protocol/quorum-tally.js',
        find: 'if (count < required)',
        replace: 'if (count * 2 < required)',
      },
    ],
    profile: withCuts,
  },
  {
    name: 'reports a write as not applied when its connection broke',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: "this.end(id, isUnderWay ? { outcome: 'unknown', reason: 'link-broken' } : notSent);",
        replace: 'this.end(id, notSent);',
      },
    ],
    // With one replica, the broken connection is the coordinator's only evidence.
    profile: { ...withCuts, replicationFactor: 1, nodes: 3, faultKinds: ['reset'], faults: 40 },
  },
  {
    name: 'overwrites a newer version with an older one',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'current !== undefined && compareVersions(current, record.version) >= 0',
        replace: 'current !== undefined && compareVersions(current, record.version) === 0',
      },
    ],
    profile: busy,
  },
  {
    name: 'does not break ties between versions of two nodes',
    edits: [
      {
        file: 'src/model/version.js',
        find: 'return left.node < right.node ? -1 : 1;',
        replace: 'return 0;',
      },
    ],
    profile: {
      ...brief,
      clients: 16,
      restMsMax: 5,
      durationMs: 500,
      clockSkewMsMax: 0,
      clockDriftMax: 0,
    },
  },
  {
    name: 'overruns the deadline of a write',
    edits: [
      {
        file: write,
        find: 'deadlines.add(this, atMs)',
        replace: 'deadlines.add(this, atMs + 2 * this.#request.timeoutMs)',
      },
    ],
    profile: { ...withCuts, timeoutsMs: [500] },
  },
];

export const quorumScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'joins a clock query that was already sent',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: 'takeFrame(nowMs) {\n        this.#clockQuery = undefined;',
        replace: 'takeFrame(nowMs) {',
      },
    ],
    test: ['test/unit/server/peers/peer-link-requests.test.js', 'coalesces queued clock queries'],
  },
  {
    name: 'sends stores after the deadline when the coordinator was paused',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: 'return this.#context.clock.monotonicMs() >= this.#deadlineMs;',
        replace: 'return false;',
      },
    ],
    test: [
      'test/simulation/scenarios/faults/stalled-requests.slow.test.js',
      'a put at QUORUM with WRITE_TIMEOUT',
    ],
  },
  {
    name: 'resends in-flight requests after a connection breaks',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: "this.end(id, isUnderWay ? { outcome: 'unknown', reason: 'link-broken' } : notSent);",
        replace: 'if (isUnderWay) this.#queue.push(id);\n            else this.end(id, notSent);',
      },
    ],
    test: [
      'test/unit/server/peers/peer-link-requests.test.js',
      'never resends a request after reconnecting',
    ],
  },
  {
    name: 'ignores the incarnation of a restarted node',
    edits: [
      {
        file: 'src/server/membership/membership.js',
        find: 'this.#known.get(node) === incarnation)',
        replace: 'this.#known.get(node) !== undefined)',
      },
    ],
    test: ['test/unit/server/membership/membership.test.js', 'each new incarnation only once'],
  },
  {
    name: 'counts a hint as an acknowledgement',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: "this.#phase = 'store';",
        replace: `this.#phase = 'store';
          for (const node of this.#core.takeHints('down')) {
            this.#context.hints.keep(node, this.#plan.key, record);
            this.#core.addStoreReply(node, { outcome: 'ok', version: record.version });
          }`,
      },
      {
        file: 'src/server/coordinator/quorum/write-core.js',
        find: 'new QuorumTally(plan.quorums, plan.writable)',
        replace: 'new QuorumTally(plan.quorums, plan.replicas)',
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/write-acknowledgements.test.js',
      'with one copy and one hint',
    ],
    isRare: true,
  },
  {
    name: 'counts a refusal as an acknowledgement',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: 'this.#core.addStoreReply(node, reply);',
        replace:
          "this.#core.addStoreReply(node, reply.outcome === 'refused' ? { outcome: 'ok', version: this.#record.version } : reply);",
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/write-acknowledgements.test.js',
      'with one copy and two refusals',
    ],
    isRare: true,
  },
  {
    name: 'waits for its local replica without a timeout',
    edits: [
      { file: 'src/server/protocol/ask-replica.js', find: 'node === own ?', replace: 'false ?' },
    ],
    test: [
      'test/simulation/scenarios/faults/degraded-replicas.test.js',
      'the local one defers its requests',
    ],
  },
  {
    name: 'waits for a slow replica instead of writing back to a full one',
    edits: [
      {
        file: 'src/server/coordinator/quorum/read-core.js',
        find: '!this.#sparesFull ||',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/faults/degraded-replicas.test.js',
      'on a replica whose disk is full',
    ],
  },
  {
    name: 'takes the acknowledgement of a write-back for a read',
    edits: [
      {
        file: 'src/server/coordinator/quorum/read-operation.js',
        find: 'if (!isUnproven)',
        replace: 'if (true)',
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/forgetful-replicas.slow.test.js',
      'of a rebuilding replica for a read',
    ],
  },
];
