/**
 * Kills and pauses the leader with a real ZooKeeper. The status znode's history and the nodes' logs
 * must agree that each term has one leader, terms increase, and no node writes under a stale term.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { LeaderElection } from '../../../src/server/membership/leader-election.ts';
import { ZookeeperError } from '../../../src/zookeeper/zookeeper-error.ts';
import type { ZookeeperSession } from '../../../src/zookeeper/zookeeper-session.ts';
import { byLength, isLong, isSoak } from '../../support/long-suite.ts';
import { until } from '../../support/processes.ts';
import { skipWithoutZookeeper } from '../../support/zookeeper/zookeeper.ts';
import {
  createSession,
  describeTimes,
  logEvents,
  ZookeeperCluster,
} from '../../support/zookeeper/zookeeper-cluster.ts';

const skip = skipWithoutZookeeper();
/** Full-length runs use the nodes' default session timeout. */
const sessionMs = isLong ? 6_000 : 2_000;
/** Allowance on top of the session timeout, for one server tick (500 ms) and the election. */
const electionMsMax = 1_000;

interface Status {
  readonly term: number;
  readonly leader: string;
  readonly state: string;
  /** How often the znode was written after it was made. */
  readonly writes: number;
}

describe('the leader', { skip }, () => {
  let cluster: ZookeeperCluster;
  let history: StatusHistory;
  /** Logs of killed processes. */
  const logsOfTheDead: string[] = [];

  before(async () => {
    cluster = await ZookeeperCluster.prepare({ sessionMsMax: sessionMs });
    history = new StatusHistory(await cluster.openSession());
    await cluster.nodes.start();
    await cluster.untilWhole();
  });

  after(() => cluster?.stop());

  /** Waits until all nodes agree on a leader and a distinct standby. */
  const untilAgreed = () =>
    until(
      'all agree who leads and who follows',
      async () => {
        const views = await Promise.all(cluster.names.map((name) => cluster.seenBy(name)));
        const [{ leader, standby } = assert.fail()] = views;
        const areTwo = leader !== '' && standby !== '' && leader !== standby;
        return areTwo && views.every((view) => view.leader === leader && view.standby === standby);
      },
      15_000,
    );

  /** Waits until the standby leads, in its own view and in ZooKeeper. */
  const untilLed = async (standby: string, term: number, startMs: number) => {
    await until(
      'the standby leads',
      async () => {
        const { leader } = await cluster.seenBy(standby);
        const last = history.last;
        return leader === standby && last?.leader === standby && last.term > term;
      },
      sessionMs + 20_000,
    );
    return performance.now() - startMs;
  };

  it('is replaced by its standby after the session timeout when killed', async (t) => {
    const rounds = byLength({ ci: 1, release: 2, soak: 20 });
    const waits: number[] = [];
    for (let round = 0; round < rounds; round++) {
      await cluster.untilWhole();
      await untilAgreed();
      const { leader, standby } = await cluster.seenBy('replica0');
      const { term } = history.last ?? assert.fail();
      const startMs = performance.now();
      const killed = cluster.nodes.node(leader);
      await killed.kill();
      logsOfTheDead.push(killed.stderr);
      waits.push(await untilLed(standby, term, startMs));
      await cluster.nodes.restart(leader);
    }
    t.diagnostic(
      `killed, the next leads after ${describeTimes(waits)}; a session is ${sessionMs} ms`,
    );
    if (isLong) assert.ok(Math.max(...waits) < sessionMs + electionMsMax);
  });

  it('steps down after a pause longer than its session timeout', async (t) => {
    const rounds = isSoak ? 5 : 1;
    const waits: number[] = [];
    for (let round = 0; round < rounds; round++) {
      await cluster.untilWhole();
      await untilAgreed();
      const { leader, standby } = await cluster.seenBy('replica0');
      const { term } = history.last ?? assert.fail();
      const startMs = performance.now();
      cluster.nodes.pause(leader);
      waits.push(await untilLed(standby, term, startMs));
      cluster.nodes.resume(leader);
      await cluster.untilWhole();
      await untilAgreed();
      const seen = await cluster.seenBy(leader);
      assert.equal(seen.leader, standby);
      assert.notEqual(seen.standby, '');
      assert.equal(history.last?.leader, standby);
    }
    t.diagnostic(`paused, the next leads after ${describeTimes(waits)}`);
    if (isLong) assert.ok(Math.max(...waits) < sessionMs + electionMsMax);
  });

  it('has a unique term, and no node writes under a stale term', async (t) => {
    const logs = [
      ...logsOfTheDead,
      ...cluster.names.map((name) => cluster.nodes.node(name).stderr),
    ];
    const seen = await history.stop();
    const terms = seen.map(({ term }) => term);
    t.diagnostic(`status: ${seen.map(({ term, leader }) => `${term} ${leader}`).join(', ')}`);
    assertOneLeaderPerTerm(seen);
    // Logged leadership claims correspond one-to-one to znode writes.
    const claims = logs.flatMap((log) =>
      logEvents(log).filter(({ event }) => event === 'leading the cluster'),
    );
    const { writes } = seen.at(-1) ?? assert.fail();
    assert.equal(claims.length, writes + 1);
    const claimed = claims.map(({ data }) => Number(data['term']));
    assert.deepEqual(new Set(claimed), new Set(terms));
    // Ready is declared by the first leader, in the same term or in the next.
    const distinct = new Set(claimed).size;
    assert.ok(claims.length === distinct || claims.length === distinct + 1);
  });

  it('cannot complete an in-flight write under its old term after a takeover', async () => {
    const root = '/fencing';
    const [slow, quick] = [
      createSession(cluster.zookeeper, { root }),
      createSession(cluster.zookeeper, { root }),
    ];
    for (const session of [slow, quick]) session.start();
    await until('connected', () => [slow, quick].every(({ state }) => state === 'connected'));
    const own = new StatusHistory(quick);
    try {
      const old = new LeaderElection({ node: 'old', logger: silentLogger }, slow);
      const next = new LeaderElection({ node: 'next', logger: silentLogger }, quick);
      await old.refresh(false, () => undefined);
      await next.refresh(false, () => undefined);
      await until('the old one leads', () => own.last?.leader === 'old');
      const { term } = own.last ?? assert.fail();
      // The old leader has read the status and decided, but stalls before it writes.
      const held = holdSet(slow);
      const late = old.refresh(true, () => undefined).then(() => 'written', codeOf);
      await held.reached;
      const [lowest = assert.fail()] = [...((await quick.children('/election')) ?? [])].sort(
        (left, right) => left.slice(-10).localeCompare(right.slice(-10)),
      );
      await quick.delete(`/election/${lowest}`);
      await next.refresh(false, () => undefined);
      await until('the next one leads', () => own.last?.leader === 'next');
      held.release();
      assert.equal(await late, 'BAD_VERSION');
      await sleep(100);
      assert.deepEqual(
        { ...own.last, writes: 1 },
        { term: term + 1, leader: 'next', state: 'INITIALIZING', writes: 1 },
      );
      assertOneLeaderPerTerm(await own.stop());
    } finally {
      await own.stop();
      await Promise.all([slow.stop(), quick.stop()]);
    }
  });
});

function codeOf(error: unknown): string {
  return error instanceof ZookeeperError ? error.code : String(error);
}

/** Delays a session's next write. */
function holdSet(session: ZookeeperSession): { readonly reached: Promise<void>; release(): void } {
  const set = session.set.bind(session);
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const reached = new Promise<void>((resolve) => {
    session.set = async (...args) => {
      resolve();
      await released;
      return set(...args);
    };
  });
  return { reached, release };
}

function assertOneLeaderPerTerm(seen: readonly Status[]): void {
  for (const [index, status] of seen.entries()) {
    const before = seen[index - 1];
    if (before === undefined || before.term < status.term) continue;
    const isSame = before.term === status.term && before.leader === status.leader;
    assert.ok(
      isSame,
      `term ${status.term} of ${status.leader} after ${before.term} of ${before.leader}`,
    );
  }
}

/** Records the observed values of the status znode, in order. */
class StatusHistory {
  readonly #seen: Status[] = [];
  #isStopped = false;
  readonly #done: Promise<void>;

  constructor(session: ZookeeperSession) {
    this.#done = this.#look(session);
  }

  get last(): Status | undefined {
    return this.#seen.at(-1);
  }

  async stop(): Promise<readonly Status[]> {
    this.#isStopped = true;
    await this.#done;
    return this.#seen;
  }

  async #look(session: ZookeeperSession): Promise<void> {
    while (!this.#isStopped) {
      const znode = await session.get('/status');
      if (znode !== undefined && znode.stat.version !== this.last?.writes) {
        const read = JSON.parse(new TextDecoder().decode(znode.data)) as Omit<Status, 'writes'>;
        const { term, leader, state } = read;
        this.#seen.push({ term, leader, state, writes: znode.stat.version });
      }
      await sleep(10);
    }
  }
}
