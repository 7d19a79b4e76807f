import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { byteOrderedPartitioner } from '../../../../src/model/partitioner.ts';
import { evenOwners, Ring, type RingKeeper } from '../../../../src/model/ring.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { noThresholds } from '../../../../src/server/protocol/gc-thresholds.ts';
import type { RangeStreamer } from '../../../../src/server/repair/range-streamer.ts';
import { Rebuild } from '../../../../src/server/repair/rebuild.ts';
import { RebuildProgress } from '../../../../src/server/repair/rebuild-progress.ts';
import { metaKeys } from '../../../../src/server/storage/directory/directory-identity.ts';
import { GcThresholdStore } from '../../../../src/server/storage/state/gc-threshold-store.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { StorageError } from '../../../../src/server/storage/tables/storage-error.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

type CopyFrom = RangeStreamer['copyFrom'];

/** A node with a scripted streamer and a log of its actions. */
class Node {
  readonly time = new SimulatedTime();
  readonly clock = new SimulatedHost(this.time);
  readonly tables = new MemoryTables({ clock: this.clock });
  readonly events: string[] = [];
  epoch = 1;
  lastMove = 1;
  readonly dataIds = new Map<string, string>();
  copyFrom: CopyFrom = async (_source, _tokens, { onProgress } = {}) => {
    await onProgress?.({ next: undefined, copied: 1, corrupt: [] });
    return true;
  };
  saveFails = 0;
  isClockApart = false;
  isBootstrapped = true;
  /** A peer that has not reported its ring, which therefore stays unconfirmed. */
  silentPeer: string | undefined;
  /** The closed timestamp of tokens 7 and 8, by peer. */
  readonly closedAt = new Map<string, bigint>();
  readonly gcThresholds = new GcThresholdStore(this.tables);
  /** The tokens shared with each peer. */
  tokens = TokenSet.of([7]);
  ring: RingKeeper | undefined;
  /** Called while a source lists its accepted proposals. */
  onProposals: () => Promise<void> | undefined = () => undefined;
  /** Only the streaming steps. */
  readonly order: string[] = [];

  rebuild(): Rebuild {
    const ring = new Ring({
      epoch: this.epoch,
      partitioner: byteOrderedPartitioner,
      replicationFactor: 3,
      owners: evenOwners(['a', 'b', 'c']),
    });
    const places = ring.places.map((place) => ({ ...place, changedAt: this.lastMove }));
    const key = metaKeys.rebuildProgress;
    const finishRebuild = async () => {
      await this.tables.write([{ table: 'meta', key, value: undefined }]);
      this.events.push('finished');
    };
    const progress = new RebuildProgress({ tables: this.tables, finishRebuild });
    const save = progress.save.bind(progress);
    progress.save = (state) =>
      this.saveFails-- > 0 ? Promise.reject(new StorageError('NO_SPACE')) : save(state);
    const context = contextOf(this.clock, new Ring({ ...ring, places }));
    this.ring = context.ring;
    Object.defineProperty(context.ring, 'isUncertain', {
      get: () => this.silentPeer !== undefined,
    });
    return new Rebuild({
      ...context,
      logger: {
        ...silentLogger,
        warn: (event, data) => this.events.push(`${event} ${data?.['waitsFor'] ?? ''}`.trim()),
      },
      progress,
      gcThresholds: this.gcThresholds,
      replicas: {
        servesReads: () => true,
        takesWrites: () => true,
        distanceMs: () => 1,
        clientOf: (peer) => ({
          hasCapacity: () => true,
          send: (_request, _deadlineMs, onReply) => {
            const closed = noThresholds.with([7, 8], () => this.closedAt.get(peer) ?? 0n);
            onReply({ outcome: 'thresholds', thresholds: closed.toBytes() });
          },
        }),
      },
      tombstoneGc: { finishInterruptedRounds: () => undefined },
      bootstrap: { hasBlockedTokens: false, isBootstrapped: () => this.isBootstrapped },
      storage: { markCorrupt: async () => undefined },
      replica: {
        setStatus: ({ servesReads }) => this.events.push(servesReads ? 'serves' : 'is silent'),
      },
      promises: { raiseAll: async () => void this.order.push('joins votes') },
      outcomes: { forget: () => undefined },
      streamer: {
        copyProposals: async (source) => {
          this.order.push(`proposals of ${source}`);
          await this.onProposals();
          return 0n;
        },
        sourcesOf: () => new Map(['b', 'c'].map((name) => [name, this.tokens])),
        copyFrom: (source, tokens, options) => {
          const from = options?.start;
          this.order.push(`records of ${source}`);
          this.events.push(`copies ${source} from ${Buffer.from(from ?? []).toString()}`.trim());
          return this.copyFrom(source, tokens, options);
        },
      },
      peerData: {
        knownOf: (peer) => ({ id: this.dataIds.get(peer) ?? peer, replaced: [], mark: 0n }),
      },
      links: {
        isLive: () => true,
        replicaStatusOf: () => ({ servesReads: true, takesWrites: true }),
        isJoined: true,
        isFirstDirectory: false,
        hasSyncedRing: (peer) => peer !== this.silentPeer,
      },
      hybridClock: { timeAt: (realtimeMs) => realtimeMs },
      clockMonitor: { verdict: () => (this.isClockApart ? 'apart' : 'agrees') },
      backlog: {
        dirty: {
          markLostBacklog: async (targets) =>
            void this.events.push(...targets.map((target) => `marks ${target}`)),
        },
      },
    });
  }
}

const intro = 'rebuilding: reads are disabled until all data is copied';

describe('Rebuild', () => {
  it('disables reads, marks peers, waits 31 s, copies every source, and finishes durably before serving', async () => {
    const node = new Node();
    const rebuild = node.rebuild();
    assert.deepEqual(node.events, ['is silent']);
    rebuild.start();
    await node.time.advance(30_999);
    assert.deepEqual(node.events.splice(0), ['is silent', intro, 'marks b', 'marks c']);
    await node.time.advance(1_001);
    const rest = ['copies b from', 'copies c from', 'finished', 'serves'];
    assert.deepEqual(node.events, rest);
    assert.deepEqual(rebuild.status(), {
      isOver: true,
      sources: 2,
      sourcesDone: 2,
      keysCopied: 2,
    });
  });

  it("inherits a source's closed timestamps last, even if it restarts after that stream", async () => {
    const node = new Node();
    const { copyFrom } = node;
    node.closedAt.set('b', 5n);
    node.copyFrom = async (source, ...rest) => source === 'b' && copyFrom(source, ...rest);
    const first = node.rebuild();
    first.start();
    await node.time.advance(40_000);
    await node.time.settle(first.stop());
    assert.equal(node.gcThresholds.closedTimestampOf(7), 0n);
    node.closedAt.clear();
    node.copyFrom = copyFrom;
    node.rebuild().start();
    await node.time.advance(40_000);
    assert.equal(node.events.at(-1), 'serves');
    assert.deepEqual(
      [7, 8].map((token) => node.gcThresholds.closedTimestampOf(token)),
      [5n, 0n],
    );
  });

  it('makes no promises while its clock is skewed', async () => {
    const node = new Node();
    node.isClockApart = true;
    node.rebuild().start();
    await node.time.advance(60_000);
    assert.deepEqual(node.order, []);
    node.isClockApart = false;
    await node.time.advance(2_000);
    assert.equal(node.order.at(-1), 'joins votes');
  });

  it('makes no promises if its clock becomes skewed during the copy', async () => {
    const node = new Node();
    node.onProposals = async () => {
      node.isClockApart = true;
    };
    node.rebuild().start();
    await node.time.advance(60_000);
    assert.equal(node.order.includes('joins votes'), false);
    assert.equal(node.events.includes('serves'), false);
    node.isClockApart = false;
    await node.time.advance(2_000);
    assert.equal(node.order.at(-1), 'joins votes');
  });

  it('copies all shared tokens if the ring changes between two requests to a source', async () => {
    const node = new Node();
    const copied = new Map<string, readonly number[]>();
    const { copyFrom } = node;
    node.copyFrom = (source, tokens, options) => {
      copied.set(source, tokens.tokens());
      return copyFrom(source, tokens, options);
    };
    node.onProposals = () => {
      const ring = node.ring?.current;
      if (ring === undefined || ring.epoch > 1) return undefined;
      node.tokens = TokenSet.of([7, 8]);
      return node.ring?.adopt(new Ring({ ...ring, epoch: 2 }));
    };
    node.rebuild().start();
    await node.time.advance(40_000);
    assert.equal(node.events.at(-1), 'serves');
    assert.deepEqual([...copied.values()].flat(), [7, 8, 7, 8]);
  });

  it('copies accepted proposals before records, and then rejoins Paxos', async () => {
    const node = new Node();
    node.rebuild().start();
    await node.time.advance(32_000);
    const copies = ['b', 'c'].flatMap((name) => [`proposals of ${name}`, `records of ${name}`]);
    assert.deepEqual(node.order, [...copies, 'joins votes']);
  });

  it('retries a failing source, continues with the others, and warns once a minute', async () => {
    const node = new Node();
    const { copyFrom } = node;
    node.copyFrom = (source, ...rest) =>
      source === 'b' ? Promise.resolve(false) : copyFrom(source, ...rest);
    node.rebuild().start();
    await node.time.advance(190_000);
    const tellings = node.events.filter((event) => event.startsWith('still'));
    assert.equal(tellings.length, 3);
    assert.match(tellings[1] ?? '', / b$/);
    assert.equal(node.events.filter((event) => event === 'copies c from').length, 1);
    const tries = node.events.filter((event) => event === 'copies b from').length;
    assert.ok(tries > 150 && tries < 165, `${tries} tries`);
    assert.equal(node.events.includes('serves'), false);
    node.copyFrom = copyFrom;
    await node.time.advance(1_000);
    assert.equal(node.events.at(-1), 'serves');
  });

  it('copies nothing while the ring is unconfirmed, and names the silent peer', async () => {
    const node = new Node();
    node.silentPeer = 'c';
    node.rebuild().start();
    await node.time.advance(61_000);
    assert.deepEqual(node.order, []);
    assert.match(node.events.at(-1) ?? '', /^still rebuilding.*\.md c$/);
    node.silentPeer = undefined;
    await node.time.advance(2_000);
    assert.equal(node.events.at(-1), 'serves');
  });

  it('trusts a source for a bootstrapping token only until the ring changes', async () => {
    const node = new Node();
    node.isBootstrapped = false;
    const trusted: unknown[] = [];
    const { copyFrom } = node;
    node.copyFrom = async (source, tokens, options) => {
      const ring = node.ring?.current;
      if (ring?.epoch === 1) {
        trusted.push(options?.trusts?.(7));
        await node.ring?.adopt(new Ring({ ...ring, epoch: 2 }));
        trusted.push(options?.trusts?.(7));
      }
      return copyFrom(source, tokens, options);
    };
    node.rebuild().start();
    await node.time.advance(40_000);
    assert.deepEqual(trusted, [true, false]);
  });

  it('resumes at its cursor after a restart, and starts over if tokens have moved', async () => {
    const node = new Node();
    node.copyFrom = async (source, _tokens, { onProgress } = {}) => {
      const next = source === 'b' ? undefined : encodeText('m');
      await onProgress?.({ next, copied: 5, corrupt: [] });
      return source === 'b';
    };
    const first = node.rebuild();
    first.start();
    await node.time.advance(31_000);
    await first.stop();
    node.events.length = 0;
    const second = node.rebuild();
    assert.deepEqual([second.status().sourcesDone, second.status().keysCopied], [1, 5]);
    second.start();
    await node.time.advance(31_000);
    await second.stop();
    // The slice came within 500 ms of the one before it, so its cursor was not saved.
    assert.deepEqual(node.events, ['is silent', intro, 'copies c from']);
    node.events.length = 0;
    const third = node.rebuild();
    third.start();
    await node.time.advance(31_000);
    await third.stop();
    assert.deepEqual(node.events, ['is silent', intro, 'copies c from m']);
    node.epoch = 2;
    assert.equal(node.rebuild().status().sourcesDone, 1, 'an epoch alone discards nothing');
    node.dataIds.set('b', 'rebuilt');
    assert.equal(node.rebuild().status().sourcesDone, 0, 'the source has another directory');
    node.dataIds.clear();
    node.lastMove = 2;
    node.events.length = 0;
    const fourth = node.rebuild();
    fourth.start();
    await node.time.advance(31_000);
    assert.deepEqual(node.events, [
      'is silent',
      intro,
      'marks b',
      'marks c',
      'copies b from',
      'copies c from',
    ]);
    await fourth.stop();
  });

  it('stalls on a full disk and resumes when space is freed', async () => {
    const node = new Node();
    node.saveFails = 40;
    node.rebuild().start();
    await node.time.advance(39_000);
    assert.equal(node.events.includes('serves'), false);
    assert.ok(node.events.includes('rebuild step failed; retrying'));
    await node.time.advance(5_000);
    assert.equal(node.events.at(-1), 'serves');
  });

  it('does nothing after it was stopped', async () => {
    const node = new Node();
    const rebuild = node.rebuild();
    rebuild.start();
    await node.time.advance(5_000);
    await rebuild.stop();
    node.events.length = 0;
    await node.time.advance(100_000);
    assert.deepEqual(node.events, []);
  });
});
