/** How peers detect a node's return through a real ZooKeeper after a pause or restart. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { ZookeeperMembership } from '../../../src/server/membership/zookeeper-membership.ts';
import { decodeMember, encodeMember } from '../../../src/zookeeper/znode-data.ts';
import type { ZookeeperSession } from '../../../src/zookeeper/zookeeper-session.ts';
import { contextOf, ringOf } from '../../support/cluster/node-context.ts';
import { isLong, isSoak } from '../../support/long-suite.ts';
import { byFirstByte, until } from '../../support/processes.ts';
import { skipWithoutZookeeper } from '../../support/zookeeper/zookeeper.ts';
import {
  createSession,
  describeTimes,
  type LogEvent,
  ZookeeperCluster,
} from '../../support/zookeeper/zookeeper-cluster.ts';

const skip = skipWithoutZookeeper();
/** Full-length runs use the nodes' default session timeout. */
const sessionMs = isLong ? 6_000 : 2_000;
/** The server expires sessions only on a tick. */
const expiryMsMax = sessionMs + 1_000;
const missedKeys = 500;

describe('a node that comes back', { skip }, () => {
  let cluster: ZookeeperCluster;

  before(async () => {
    cluster = await ZookeeperCluster.start({ sessionMsMax: sessionMs, args: [byFirstByte] });
  });

  after(() => cluster?.stop());

  it('after a pause of three session timeouts rejoins every view and gets its hints', async (t) => {
    const rounds = isSoak ? 3 : 1;
    const seen: number[] = [];
    const replayed: number[] = [];
    for (let round = 0; round < rounds; round++) {
      cluster.nodes.pause('replica2');
      const resumeAtMs = performance.now() + 3 * sessionMs;
      const others = cluster.names.filter((name) => name !== 'replica2');
      await until(
        'the others miss it',
        async () => {
          const views = await Promise.all(others.map((name) => cluster.seenBy(name)));
          return views.every(({ nodes }) => nodes[2]?.liveness === 'down' && !nodes[2]?.registered);
        },
        2 * expiryMsMax,
      );
      const client = cluster.nodes.client('replica0', { timeoutMs: 10_000 });
      const keys = Array.from({ length: missedKeys }, (_, index) => `\u0001${round}/${index}`);
      await Promise.all(keys.map((key) => client.put(key, { kind: 'text', text: key })));
      assert.ok((await hintsFor(cluster, 'replica2')) >= missedKeys);
      await sleep(resumeAtMs - performance.now());
      cluster.nodes.resume('replica2');
      const resumedMs = performance.now();
      const isBack = until('it is back', () => cluster.isSeen('replica2')).then(() =>
        seen.push(performance.now() - resumedMs),
      );
      await until('no hint waits', async () => (await hintsFor(cluster, 'replica2')) === 0);
      replayed.push(performance.now() - resumedMs);
      await isBack;
      let held = 0;
      for await (const { key } of cluster.client('replica2').listEntries()) {
        if (typeof key === 'string' && key.startsWith(`\u0001${round}/`)) held++;
      }
      assert.equal(held, missedKeys);
    }
    t.diagnostic(`in every view after ${describeTimes(seen)}`);
    t.diagnostic(`${missedKeys} hints replayed after ${describeTimes(replayed)}`);
    if (isLong) assert.ok(Math.max(...seen, ...replayed) < 5_000);
    await cluster.untilWhole();
  });

  it('after a restart within its session timeout stays registered in every view', async (t) => {
    const rounds = isSoak ? 20 : 3;
    const name = 'replica1';
    const others = cluster.names.filter((other) => other !== name);
    const noticesOf = (other: string) =>
      cluster.logged(other, 'member is registered').filter(({ data }) => data['member'] === name);
    const noticedBefore = others.map((other) => noticesOf(other).length);
    const session = await cluster.openSession();
    const watcher = new RegistrationWatcher(session, name);
    const times: RestartTimes[] = [];
    for (let round = 0; round < rounds; round++) {
      watcher.ignoreGaps();
      times.push(await restartAndWait(cluster, session, name, watcher));
      for (const [index, other] of others.entries()) {
        const noticed = noticesOf(other).length - (noticedBefore[index] ?? 0);
        assert.equal(noticed, round + 1, `${other} noticed ${noticed} of ${round + 1} restarts`);
      }
    }
    // Wait for the sessions of all killed processes to expire.
    await sleep(expiryMsMax + 500);
    await watcher.stop();
    assert.equal(await cluster.isSeen(name), true);
    t.diagnostic(
      `${rounds} restarts; from the registration to the last other that noticed: ${describeTimes(times.map(({ noticedMs }) => noticedMs))}`,
    );
    t.diagnostic(
      `from the registration to every view: ${describeTimes(times.map(({ seenMs }) => seenMs))}`,
    );
    t.diagnostic(
      `from ready to every view: ${describeTimes(times.map(({ seenAfterReadyMs }) => seenAfterReadyMs))}`,
    );
    t.diagnostic(
      `from the start of the process: registered ${describeTimes(times.map(({ registeredMs }) => registeredMs))}, in every view ${describeTimes(times.map(({ seenAfterSpawnMs }) => seenAfterSpawnMs))}`,
    );
    t.diagnostic(`${watcher.looks} looks at its registration, missing in ${watcher.gaps}`);
    assert.equal(watcher.gaps, 0);
    if (isLong) {
      assert.ok(times.every(({ noticedMs }) => noticedMs <= 1_000));
      assert.ok(times.every(({ seenAfterReadyMs }) => seenAfterReadyMs <= 1_000));
    }
  });

  it('is detected by observers that were blocked during its restart', async (t) => {
    const rounds = isSoak ? 50 : 10;
    const root = '/busy';
    const names = ['observer0', 'observer1', 'restarting'];
    const sessions = names.map(() => createSession(cluster.zookeeper, { root }));
    const gone: unknown[] = [];
    const logger = {
      ...silentLogger,
      warn: (event: string, data?: object) => gone.push(event, data),
    };
    const observers = [0, 1].map((index) => {
      const session = sessions[index] ?? assert.fail();
      const node = names[index] ?? '';
      const own = { host: '127.0.0.1', port: index + 1, incarnation: BigInt(index) };
      const context = { ...contextOf(new SystemClock(), ringOf(...names)), node, logger };
      const parts = { session, own, clusterId: () => 'cluster', startupWindowMs: 0 };
      const membership = new ZookeeperMembership({ ...context, ...parts });
      const recovered: string[] = [];
      membership.onRecovered((recoveredName) => recovered.push(recoveredName));
      return { membership, recovered };
    });
    try {
      await Promise.all(observers.map(({ membership }) => membership.start(5_000)));
      const restarting = sessions[2] ?? assert.fail();
      restarting.start();
      await until('connected', () => restarting.state === 'connected');
      const path = '/members/restarting';
      const record = encodeMember({ host: '127.0.0.1', port: 3, incarnation: 7n });
      await restarting.createEphemeral(path, record);
      const czxids = new Set<bigint>();
      const latencies: number[] = [];
      for (let round = 0; round <= rounds; round++) {
        await until('both know it', () =>
          observers.every(({ recovered }) => recovered.includes('restarting')),
        );
        if (round === rounds) break;
        for (const { recovered } of observers) recovered.length = 0;
        // Both requests are sent now. Responses and events queue while this process is blocked.
        const isDone = Promise.all([
          restarting.delete(path),
          restarting.createEphemeral(path, record),
        ]);
        const busyUntilMs = performance.now() + 300;
        while (performance.now() < busyUntilMs);
        const [, { czxid }] = await isDone;
        assert.equal(czxids.has(czxid), false);
        czxids.add(czxid);
        await until('both noticed', () =>
          observers.every(({ recovered }) => recovered.includes('restarting')),
        );
        latencies.push(performance.now() - busyUntilMs);
      }
      t.diagnostic(
        `${rounds} registrations made anew, noticed by both ${describeTimes(latencies)} after they were busy`,
      );
      // No listing ever omitted the node, so only the czxid can have revealed the restart.
      assert.deepEqual(gone, []);
    } finally {
      await Promise.all(observers.map(({ membership }) => membership.stop()));
      await sessions[2]?.stop();
    }
  });
});

async function hintsFor(cluster: ZookeeperCluster, target: string): Promise<number> {
  const others = cluster.names.filter((name) => name !== target);
  const kept = await Promise.all(others.map((name) => cluster.client(name).listHints()));
  return kept.flat().reduce((sum, { node, count }) => sum + (node === target ? count : 0), 0);
}

interface RestartTimes {
  /** From the start of the process to its registration, by its log. */
  readonly registeredMs: number;
  /** From registration until the last peer detected it, according to the logs. */
  readonly noticedMs: number;
  /** From its registration until it is registered and up in every view. */
  readonly seenMs: number;
  readonly seenAfterReadyMs: number;
  readonly seenAfterSpawnMs: number;
}

async function restartAndWait(
  cluster: ZookeeperCluster,
  session: ZookeeperSession,
  name: string,
  watcher: RegistrationWatcher,
): Promise<RestartTimes> {
  await cluster.nodes.kill(name);
  const killed = cluster.nodes.node(name);
  const spawnedAtMs = Date.now();
  const others = cluster.names.filter((other) => other !== name);
  const ready = cluster.nodes.restart(name);
  const hasRegistered = () =>
    cluster.nodes.node(name) !== killed &&
    cluster.logged(name, 'registered in ZooKeeper').length > 0;
  await until('it registers', hasRegistered);
  watcher.countGaps();
  await ready;
  const readyAtMs = Date.now();
  // The node's own view can still hold the previous registration, until it rereads the members.
  const znode = await session.get(`/members/${name}`);
  const record = (znode && decodeMember(znode.data)) ?? assert.fail(`${name} is not registered`);
  const incarnation = record.incarnation.toString(16).padStart(16, '0');
  await until('every view has it', () => cluster.isSeen(name, incarnation));
  const seenAtMs = Date.now();
  const registeredAtMs = cluster.logged(name, 'registered in ZooKeeper')[0]?.atMs ?? 0;
  const noticed = others.map((other) =>
    lastOf(cluster.logged(other, 'member is registered'), name),
  );
  return {
    registeredMs: registeredAtMs - spawnedAtMs,
    noticedMs: Math.max(...noticed) - registeredAtMs,
    seenMs: seenAtMs - registeredAtMs,
    seenAfterReadyMs: seenAtMs - readyAtMs,
    seenAfterSpawnMs: seenAtMs - spawnedAtMs,
  };
}

function lastOf(events: readonly LogEvent[], member: string): number {
  return events.filter(({ data }) => data['member'] === member).at(-1)?.atMs ?? 0;
}

/** Polls a registration and counts how often it is missing. */
class RegistrationWatcher {
  looks = 0;
  gaps = 0;
  #isCounting = false;
  #isStopped = false;
  readonly #done: Promise<void>;

  constructor(session: ZookeeperSession, name: string) {
    this.#done = this.#look(session, `/members/${name}`);
  }

  /** Call once the node is running and registered. */
  countGaps(): void {
    this.#isCounting = true;
  }

  /** Call before killing the node. */
  ignoreGaps(): void {
    this.#isCounting = false;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }

  async #look(session: ZookeeperSession, path: string): Promise<void> {
    while (!this.#isStopped) {
      const wasCounting = this.#isCounting;
      const stat = await session.exists(path);
      if (wasCounting && this.#isCounting) {
        this.looks++;
        if (stat === undefined) this.gaps++;
      }
      await sleep(5);
    }
  }
}
