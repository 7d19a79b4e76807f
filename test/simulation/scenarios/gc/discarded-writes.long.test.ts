/** A GC threshold discards a chosen write that no replica has stored. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { assumedAttempt } from '../../../../src/model/attempt.ts';
import type { ConditionalRequest } from '../../../../src/model/request.ts';
import {
  clockAtMs,
  thresholdVersion,
  type Version,
  versionAfter,
} from '../../../../src/model/version.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const request = { level: 'QUORUM', timeoutMs: 5_000, isExplained: false } as const;
const keyCount = 120;
const stepMs = 4;
/** Keys that begin with 7 are replicated on nodes 0, 1 and 2 of the four. */
const keyOf = (index: number) => Uint8Array.of(7, 1, index);

type Write = Pick<ConditionalRequest, 'change'> & Partial<ConditionalRequest>;

interface Race {
  readonly base: 'threshold' | 'tombstone' | 'expired value';
  /** The write of replica3, given the key's version. */
  readonly write: (version: Version, requestId: string) => Write;
  readonly delayMs?: (from: string, to: string) => number;
  /** How many steps after each write replica3 also puts its key. */
  readonly putAfterSteps?: number;
  readonly doesRivalPut?: boolean;
}

const create = (): Write => ({
  change: { kind: 'write', condition: { kind: 'absent' }, value: textValue('new') },
});
const replace = (version: Version): Write => ({
  change: { kind: 'write', condition: { kind: 'version', version }, value: textValue('new') },
});
const resend = (version: Version, requestId: string): Write => ({
  ...replace(version),
  requestId,
  attempt: assumedAttempt(version, requestId),
});

/** Starts a cluster whose next GC round is almost due. */
async function start({ base, delayMs }: Race) {
  const options = { mode: 'HINTED-HANDOFF', isDurable: true, tombstoneAgeMs: 1_000 } as const;
  const cluster = await SimulatedCluster.start({ ...options, flushMs: () => 1 });
  const { time, network } = cluster;
  const on = (node: string) => cluster.engine(node).parts.coordinator;
  const threshold = () => cluster.gcThresholdOf('replica1', 7);
  await cluster.delete('replica0', 7);
  await time.until(() => threshold() > 0n, 120_000, 50);
  await cluster.delete('replica0', 7);
  const before = threshold();
  const old = base === 'tombstone' ? { value: undefined } : { value: textValue('old'), ttlMs: 1 };
  const writing = Array.from({ length: keyCount }, async (_, index) =>
    base === 'threshold'
      ? (thresholdVersion(before) ?? assert.fail())
      : (await on('replica0').write({ ...request, key: keyOf(index), ...old })).version,
  );
  const versions = await time.settle(Promise.all(writing));
  await time.advance(29_000);
  network.delayMs = delayMs ?? ((...nodes) => (nodes.includes('replica3') ? 60 : 1));
  return { time, on, versions, hasRisen: () => threshold() > before };
}

/**
 * Starts one write per key at successive moments before a threshold rises, and then a rival's create of
 * each key.
 *
 * @returns for each key, whether the first write and the rival's create applied.
 */
async function run(race: Race) {
  // The simulation is deterministic, so a rehearsal tells when the threshold rises.
  const rehearsal = await start(race);
  await rehearsal.time.until(rehearsal.hasRisen, 120_000, stepMs);
  const { time, on, versions, hasRisen } = await start(race);
  await time.advance(rehearsal.time.nowMs - time.nowMs - keyCount * stepMs);
  const put = (node: string, index: number) =>
    on(node).write({ ...request, key: keyOf(index), value: textValue('put') });
  const firsts: Promise<boolean | 'unknown'>[] = [];
  const puts: Promise<unknown>[] = [];
  for (const [index, version] of versions.entries()) {
    if (hasRisen()) break;
    const write = { ...request, key: keyOf(index), ...race.write(version, `r${index}`) };
    const writing = on('replica3').writeIf(write);
    firsts.push(writing.then(({ isApplied }) => isApplied).catch(() => 'unknown'));
    const earlier = index - (race.putAfterSteps ?? keyCount);
    if (earlier >= 0) puts.push(put('replica3', earlier));
    await time.advance(stepMs);
  }
  await time.until(hasRisen, 60_000, 1);
  const rival = async (index: number) => {
    const result = await on('replica1').writeIf({ ...request, key: keyOf(index), ...create() });
    if (race.doesRivalPut) await put('replica1', index);
    return result.isApplied;
  };
  const pairs = Promise.all(firsts.map((first, index) => Promise.all([first, rival(index)])));
  await time.settle(Promise.all([pairs, ...puts]));
  return pairs;
}

const races: Record<string, Race> = {
  'a create': { base: 'threshold', write: create },
  'a create, if a put follows': { base: 'threshold', write: create, doesRivalPut: true },
  'a create that a put hides from its only replica': {
    base: 'threshold',
    write: create,
    putAfterSteps: 46,
    delayMs: (...nodes) => {
      if (nodes.includes('replica3')) return nodes.includes('replica0') ? 1 : 100;
      return nodes.includes('replica0') ? 4 : 1;
    },
  },
  'a compare-and-set of an expired value': { base: 'expired value', write: replace },
  'a resent compare-and-set of a threshold version': { base: 'threshold', write: resend },
  'a resent compare-and-set of a tombstone': { base: 'tombstone', write: resend },
};

describe('a create just after a GC round', () => {
  for (const [name, race] of Object.entries(races)) {
    it(`does not succeed together with ${name}`, async () => {
      const pairs = await run(race);
      assert.equal(pairs.filter(([first, rival]) => first === true && rival).length, 0);
      assert.ok(pairs.some(([first]) => first === true));
      assert.ok(pairs.some(([, rival]) => rival));
    });
  }
});

describe('a resent compare-and-set', () => {
  it('does not apply to a key that never had the version', async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.put('replica0', 7, 'old');
    const { version } = await cluster.put('replica0', 8, 'of another key');
    const { change, ...options } = resend(version, 'r');
    const writing = cluster.writeIf('replica0', 7, change, options);
    await assert.rejects(writing, { code: 'WRITE_TIMEOUT', mayHaveApplied: true });
    assert.equal(await cluster.get('replica1', 7), 'old');
  });
});

describe('after a GC round on full disks', () => {
  it('a create on a majority that missed a committed create and a later put does not apply', async () => {
    const options = { nodes: 3, mode: 'HINTED-HANDOFF', isDurable: true } as const;
    const cluster = await SimulatedCluster.start({ ...options, tombstoneAgeMs: 1_000 });
    const { time, network } = cluster;
    const key = Uint8Array.of(7);
    const majority = ['replica1', 'replica2'];
    const threshold = () => cluster.gcThresholdOf('replica1', 7);
    const setSpace = (level: 'reserve-only' | 'ample') => {
      for (const node of majority) cluster.disk(node).fileSystem.spaceLevel = level;
      return time.advance(5_000);
    };
    const addTombstone = () =>
      time.settle(
        cluster
          .engine('replica0')
          .parts.coordinator.write({ ...request, key: keyOf(0), value: undefined }),
      );
    await addTombstone();
    await setSpace('reserve-only');
    await addTombstone();
    // The records are placed between two rounds, because `give` bypasses tracking.
    const earlier = threshold();
    const isRaised = (node: string) => cluster.gcThresholdOf(node, 7) > earlier;
    await time.until(() => cluster.names.every(isRaised), 120_000, 50);

    const keyAbsentSince = threshold();
    const ballot = { clock: clockAtMs(cluster.host('replica0').realtimeMs()), node: 'replica0' };
    const record = {
      version: versionAfter(thresholdVersion(keyAbsentSince)),
      value: textValue('first'),
      origin: { madeAt: ballot.clock, requestId: 'first', keyAbsentSince },
    };
    for (const node of majority)
      await time.settle(cluster.engine(node).parts.storage.propose([{ key, ballot, record }]));
    await cluster.give('replica0', key, record);
    await cluster.give('replica0', key, { version: ballot, value: textValue('put') });
    await time.until(() => threshold() > keyAbsentSince, 30_000, 50);

    network.isolate('replica0');
    await setSpace('ample');
    const rival = await cluster.writeIf('replica1', 7, create().change);
    assert.equal(rival.isApplied, false);
  });
});
