import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { GcRound } from '../../../../src/server/gc/gc-round.ts';
import type { KeyedVersion } from '../../../../src/server/protocol/data-messages.ts';
import { skipUnlessLong } from '../../../support/long-suite.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';

const minuteMs = 60_000;
const quickGc = { tombstoneAgeMs: 5_000, gcTiming: { ageMsMin: 5_000, pollMs: 500 } };

describe('the GC scan', { skip: skipUnlessLong }, () => {
  async function start(options: SimulatedClusterOptions = quickGc, keyStep = -1) {
    const cluster = await SimulatedCluster.start({ nodes: 1, isDurable: true, ...options });
    const { time } = cluster;
    const { storage } = cluster.engine('replica0').parts;
    let written = 0;
    /** Stores new keys that expire at once. With a positive `keyStep` they lie ahead of the scan. */
    const store = (count: number, valueBytes = 1) => {
      const nowMs = Math.floor(cluster.host('replica0').realtimeMs());
      const record = {
        version: { clock: clockAtMs(nowMs), node: 'replica0' },
        value: { kind: 'bytes', bytes: new Uint8Array(valueBytes), expireTimeMs: nowMs + 1 },
      } as const;
      const keyOf = () => encodeText(String(5_000_000 + keyStep * written++));
      const records = Array.from({ length: count }, () => ({ key: keyOf(), record }));
      return time.settle(storage.applyBatch(records));
    };
    /** @returns the times at which slices have begun. */
    const slowDown = (context: TestContext, sliceMs: number) => {
      const remove = storage.remove.bind(storage);
      const beganMs: number[] = [];
      context.mock.method(storage, 'remove', async (keyed: readonly KeyedVersion[]) => {
        beganMs.push(time.nowMs);
        await Promise.all([remove(keyed), time.sleep(sliceMs)]);
      });
      return beganMs;
    };
    const warnings = async () =>
      (await time.settle(statusOf(cluster, 'replica0'))).warnings.join('\n');
    /** Stores keys every second. @returns the warnings of each second. */
    const load = async (perSecond: number, seconds: number) => {
      const seen: string[] = [];
      while (seen.length < seconds) {
        await store(perSecond);
        await time.advance(1_000);
        seen.push(await warnings());
      }
      return seen;
    };
    return { time, storage, store, slowDown, warnings, load };
  }

  for (const [count, valueBytes] of [
    [15_000, 1],
    [600, 30_000],
  ] as const) {
    it(`removes ${count} values of ${valueBytes} bytes a second with 50 ms flushes`, async () => {
      const { time, storage, store } = await start({ ...quickGc, flushMs: () => 50 });
      await store(count, valueBytes);
      await time.advance(2_000);
      await time.until(() => storage.entryCount() < count, 40_000, 20);
      await time.advance(1_000);
      assert.deepEqual(storage.keys(everything, 1), []);
    });
  }

  it('is reported while it is slower than the writes, even if it never ends', async (context) => {
    const { time, storage, slowDown, warnings, load } = await start(quickGc, 1);
    slowDown(context, 2_000);
    const seen = await load(1_100, 30);
    for (const warning of seen.slice(15))
      assert.match(warning, /GC is overdue.*replica0 removes them more slowly.*write fewer/);
    await time.until(() => storage.entryCount() === 0, 5 * minuteMs, 1_000);
    await time.advance(5_000);
    assert.equal(await warnings(), '');
  });

  it('is reported while the table grows slowly from one scan to the next', async (context) => {
    const { time, storage, store, slowDown, warnings } = await start();
    slowDown(context, 10_240);
    const counts: number[] = [];
    const seen: string[] = [];
    for (let second = 0; second < 1_500; second += 10) {
      await store(950);
      await time.advance(10_000);
      counts.push(storage.entryCount());
      seen.push(await warnings());
    }
    assert.ok(Math.min(...counts.slice(-30)) > Math.min(...counts.slice(30, 60)), counts.join());
    for (const warning of seen.slice(-60)) assert.match(warning, /removes them more slowly/);
  });

  it('is not reported while it keeps up', async (context) => {
    const { storage, slowDown, load } = await start();
    slowDown(context, 500);
    assert.deepEqual(new Set(await load(500, 90)), new Set(['']));
    assert.ok(storage.entryCount() < 500 * 25, `${storage.entryCount()} records`);
  });

  it('is not reported while it clears a large backlog beside light traffic', async (context) => {
    const { time, storage, store, slowDown, load } = await start();
    await store(20_000);
    await time.advance(9_000);
    slowDown(context, 1_000);
    assert.deepEqual(new Set(await load(10, 70)), new Set(['']));
    assert.ok(storage.entryCount() < 1_000, `${storage.entryCount()} records`);
  });

  it('starts no round right after another while most records are live', async (context) => {
    const { time, storage, store, slowDown } = await start({});
    const record = {
      version: { clock: 1n, node: 'replica0' },
      value: { kind: 'bytes', bytes: new Uint8Array(1), expireTimeMs: 2 ** 45 },
    } as const;
    const live = Array.from({ length: 3_000 }, (_, key) => ({
      key: encodeText(`0${key}`),
      record,
    }));
    await time.settle(storage.applyBatch(live));
    const beganMs = slowDown(context, 3 * minuteMs);
    const rounds = context.mock.method(GcRound.prototype, 'run');
    for (let minute = 0; minute < 120; minute++) {
      await store(1);
      await time.advance(minuteMs);
    }
    // Each scan has three slices.
    const scans = beganMs.length / 3;
    const count = rounds.mock.callCount();
    assert.ok(count >= 2 && count <= scans / 2, `${count} rounds in ${scans} scans`);
  });

  it('is repeated within five minutes while most records are dead', async (context) => {
    const { time, store, slowDown } = await start({});
    await store(1_000);
    const beganMs = slowDown(context, minuteMs);
    await time.advance(9 * minuteMs);
    assert.ok(beganMs.length > 2, 'one scan has two slices');
  });
});

describe('a GC round that one slow flush postpones', () => {
  it('is tried again before the next scan', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 1, isDurable: true });
    const { time } = cluster;
    const { fileSystem } = cluster.disk('replica0');
    await cluster.putFor(1_000, 'replica0', 7, 'expired');
    fileSystem.slownessMs = 300;
    const { gcParticipant } = cluster.engine('replica0').parts;
    await time.until(() => gcParticipant.trackedBelow(7) > 0n, 15 * minuteMs, 100);
    fileSystem.slownessMs = 0;
    await time.advance(5_000);
    assert.ok(cluster.gcThresholdOf('replica0', 7) > 0n);
  });
});

describe('a GC round after a long outage', () => {
  /** Opens a round on the slowest supported cluster, and makes its copy step last `copyMs`. */
  async function open(nodes: number, copyMs: number) {
    const cluster = await SimulatedCluster.start({
      nodes,
      isDurable: true,
      tombstoneAgeMs: 31_000,
      flushMs: () => 50,
    });
    const { time } = cluster;
    cluster.network.delayMs = () => 20;
    const { gcParticipant, storage, streamer } = cluster.engine('replica0').parts;
    await cluster.delete('replica0', 7, 'ALL');
    await time.until(() => gcParticipant.trackedBelow(7) > 0n, 2 * minuteMs, 5);
    const target = gcParticipant.trackedBelow(7);
    const copiedAtMs = time.nowMs + copyMs;
    const want = streamer.want.bind(streamer);
    streamer.want = (round, tokens) => want(round, tokens) && time.nowMs > copiedAtMs;
    return { cluster, time, gcParticipant, storage, target };
  }

  it('commits although it tracks more creates than a replica remembers', async () => {
    const { cluster, time, gcParticipant, target } = await open(3, 2 * minuteMs);
    while (gcParticipant.trackedBelow(7) === target) {
      for (let count = 0; count < 220; count++) gcParticipant.trackWrite(7, Uint8Array.of(7));
      await time.advance(100);
    }
    await time.advance(1_000);
    assert.equal(cluster.gcThresholdOf('replica0', 7), target);
  });

  it('commits although a large table takes over an hour to compare', async (context) => {
    const { cluster, time, storage, target } = await open(1, 61 * minuteMs);
    // Only while the copy step begins, because the scrub paces itself by this count.
    const count = context.mock.method(storage, 'entryCount', () => 50_000_000);
    await time.advance(500);
    count.mock.restore();
    await time.advance(61 * minuteMs + 5_000);
    assert.equal(cluster.gcThresholdOf('replica0', 7), target);
  });
});

describe('a GC round during the dry run of a full replica', () => {
  /** Fills the disk of replica1, which starts rounds, and makes each of its dry runs last 20 s. */
  async function open(context: TestContext) {
    const options = { nodes: 3, isDurable: true, tombstoneAgeMs: 31_000 };
    const cluster = await SimulatedCluster.start(options);
    const { time } = cluster;
    const { gcParticipant, streamer } = cluster.engine('replica1').parts;
    const copyFrom = streamer.copyFrom.bind(streamer);
    streamer.copyFrom = async (source, tokens, copy) => {
      if (copy?.gc?.measure !== undefined) await time.sleep(20_000);
      return copyFrom(source, tokens, copy);
    };
    const countSettles = (node: string) => {
      const { mock } = context.mock.method(cluster.engine(node).parts.gcParticipant, 'handle');
      return () => mock.calls.filter((call) => call.arguments[0]?.operation === 'gc-settle').length;
    };
    const settles = { full: countSettles('replica1'), other: countSettles('replica2') };
    await cluster.put('replica0', 7, 'live', 'ALL');
    cluster.disk('replica1').fileSystem.spaceLevel = 'reserve-only';
    await time.until(() => gcParticipant.trackedBelow(7) > 0n, 2 * minuteMs, 5);
    return { cluster, time, settles, target: gcParticipant.trackedBelow(7) };
  }

  it('asks only the others to settle, to protect its reserve', async (context) => {
    const { cluster, time, settles, target } = await open(context);
    await time.advance(15_000);
    assert.ok(settles.other() > 0);
    assert.equal(settles.full(), 0);
    await time.until(() => cluster.gcThresholdOf('replica1', 7) > 0n, minuteMs, 100);
    assert.equal(cluster.gcThresholdOf('replica1', 7), target);
  });

  it('commits if the replica regains space', async (context) => {
    const { cluster, time, target } = await open(context);
    await time.advance(2_000);
    cluster.disk('replica1').fileSystem.spaceLevel = 'ample';
    await time.advance(10_000);
    assert.equal(cluster.gcThresholdOf('replica1', 7), target);
  });
});
