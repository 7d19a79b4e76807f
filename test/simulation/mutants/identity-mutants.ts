/** Mutants that trust an unverified peer, message or disk. */
import type { Mutant, ScenarioMutant } from './mutant.ts';

const oldCopies = 'test/simulation/scenarios/storage/old-copies.slow.test.js';

export const identityScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'forgets the journal frames of its peers when it restarts',
    edits: [{ file: 'src/server/peers/link-set.js', find: 'seenFrames.save(node);', replace: '' }],
    test: [oldCopies, 'although that peer has restarted'],
  },
  {
    name: 'accepts a replaced directory once the refusing peer is down',
    edits: [
      {
        file: 'src/server/peers/identity/handshake.js',
        find: " || fault === 'replaced'",
        replace: '',
      },
    ],
    test: [oldCopies, 'a peer that missed the rebuild'],
  },
  {
    name: 'resumes a rebuild in a refused directory',
    edits: [
      {
        file: 'src/server/storage/directory/open-directory.js',
        find: ' && !isRefused',
        replace: '',
      },
    ],
    test: [oldCopies, 'holds an unfinished rebuild'],
  },
  {
    name: 'keeps refusing old copies whose loss the operator has accepted',
    edits: [
      {
        file: 'src/server/node/open-node-storage.js',
        find: '[distantMark(marks.at(-1) ?? 0n, random.uint64())]',
        replace: 'marks',
      },
    ],
    test: [oldCopies, 'brings back two of three'],
  },
  {
    name: 'lets a clone that never served outdate its original',
    edits: [{ file: 'src/server/node/engine.js', find: 'this.#markTimer && ', replace: '' }],
    test: [oldCopies, 'a clone that never served'],
  },
  {
    name: 'accepts a future version from one unverified message',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'isSuspect ? this.#fetchInstead(request) :',
        replace: '',
      },
    ],
    test: ['test/simulation/scenarios/membership/forged-messages.test.js', 'dated a year ahead'],
  },
  {
    name: 'stops a node because of one unverified message',
    edits: [
      {
        file: 'src/server/node/engine-parts.js',
        find: 'compareThresholds: () => thresholdExchange.verify(),',
        replace: 'compareThresholds: async () => onOutdated(),',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/forged-messages.test.js',
      'far in the future stops no node',
    ],
  },
  {
    name: 'lets a removed node refuse the members that were reinstalled',
    edits: [
      {
        file: 'src/server/peers/identity/data-history.js',
        find: 'store.remember(peer, { ...known, mark: 0n });',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/returning-nodes.slow.test.js',
      'reinstalled meanwhile',
    ],
  },
  {
    name: 'lets a node with an outdated ring refuse a peer that has rejoined',
    edits: [
      {
        file: 'src/server/peers/link-set.js',
        find: 'mayHaveRejoined(other, own)',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/returning-nodes.slow.test.js',
      'waits for the ring',
    ],
  },
  {
    name: 'forgets the data marks of all peers after missing ring changes',
    edits: [
      {
        file: 'src/server/peers/identity/data-history.js',
        find: 'keptTokenSince(after, peer, before.epoch)',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/returning-nodes.slow.test.js',
      'still refuses an old copy',
    ],
  },
  {
    name: 'serves any caller that claims to be a peer',
    edits: [
      { file: 'src/server/peers/link-set.js', find: 'if (isOwn)', replace: 'if (isOwn || true)' },
    ],
    test: [
      'test/unit/server/peers/link-set.test.js',
      'serves a caller only after the named node confirms',
    ],
  },
  {
    name: 'accepts a rolled-back disk after enough restarts',
    edits: [
      {
        file: 'src/server/peers/identity/data-history.js',
        find: '!marks.includes(mark)',
        replace: '(marks.at(-1) ?? 0n) < mark',
      },
    ],
    test: [
      'test/unit/server/peers/identity/data-history.test.js',
      'is stale without the latest mark',
    ],
  },
  {
    name: 'generates a cluster id while a node that may have one is down',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-founding.js',
        find: 'missing.length > 0',
        replace: 'false',
      },
    ],
    test: [
      'test/unit/server/peers/identity/cluster-founding.test.js',
      'is not regenerated while a node that may',
    ],
  },
  {
    name: 'refuses an intact node whose hello was overtaken by a data mark',
    edits: [
      { file: 'src/server/peers/link-set.js', find: 'this.#mayBeDelayed(hello)', replace: 'false' },
    ],
    test: [
      'test/simulation/scenarios/monitoring/operator-advice.slow.test.js',
      'look like an old copy',
    ],
  },
];

export const identityMutants: readonly Mutant[] = [
  {
    name: 'accepts a disk image from after the last data mark',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/peers/identity/seen-frames.js',
        find: 'frame < seen.frame',
        replace: 'false',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'old disk' },
  },
  {
    name: 'accepts a refused copy once the refusing peer is unreachable',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/node/engine.js',
        find: 'isSuperseded && disk.ownData.supersede()',
        replace: 'false',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'old disk' },
  },
  {
    name: 'compares the journal of a rebuilt directory with that of its predecessor',
    mode: 'restarts',
    edits: [
      {
        file: 'src/server/peers/identity/seen-frames.js',
        find: ' || !marks.includes(seen.mark)',
        replace: '',
      },
    ],
    profile: {},
  },
  {
    name: 'reports a journal frame before it is durable',
    mode: 'restarts',
    edits: [
      {
        file: 'src/server/storage/tables/journaled-tables.js',
        find: 'await this.#journal.append(changes);',
        replace: 'this.pending = 1; await this.#journal.append(changes); this.pending = 0;',
      },
      {
        file: 'src/server/storage/directory/data-directory.js',
        find: 'last: this.tables.lastFrame',
        replace: 'last: this.tables.lastFrame + (this.tables.pending ?? 0)',
      },
    ],
    profile: {},
  },
  {
    name: 'votes after a peer has refused its data',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/peers/link-set.js',
        find: 'this.stop();',
        replace: 'this.#joining.stop();',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'old disk' },
  },
  {
    name: 'accepts a machine that was reverted with its memory',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/peers/link-set.js',
        find: 'this.linkTo(other.node)?.welcome?.incarnation',
        replace: 'this.#accepted.get(other.node)',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'reverted machine' },
  },
];
