/** Counts sequential round trips and fsyncs, which are exact in virtual time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';

const roundTripMs = 100;
const fsyncMs = 40;
/** Holds every pair of consecutive nodes once, so its mean is that of random nodes. */
const anyNode = [0, 0, 1, 0, 2, 1, 1, 2, 2];

/** A cluster in which either each round trip or each fsync takes time, and all else almost none. */
async function start(slow: 'links' | 'disks', nodes: readonly number[]) {
  let flushMs = 0.1;
  const cluster = await SimulatedCluster.start({
    nodes: 3,
    isDurable: true,
    flushMs: () => flushMs,
  });
  const { names, network, time } = cluster;
  const clients = await time.settle(
    Promise.all(names.map((coordinator) => connectClient(cluster, { coordinator }))),
  );
  const connections = names.map((name) => new SimulatedConnection(cluster, name));
  await time.settle(Promise.all(connections.map((connection) => connection.connect())));
  network.delayMs = () => (slow === 'links' ? roundTripMs / 2 : 0.1);
  if (slow === 'disks') flushMs = fsyncMs;
  const unitMs = slow === 'links' ? roundTripMs : fsyncMs;
  await time.advance(2_000);
  let calls = 0;
  const next = <Item>(items: readonly Item[]) =>
    items[nodes[calls++ % nodes.length] ?? 0] ?? assert.fail('no such node');
  const counts: number[] = [];
  return {
    time,
    counts,
    client: () => next(clients),
    locks: () => next(connections),
    async count<Result>(call: () => Promise<Result>): Promise<Result> {
      const startMs = time.nowMs;
      const result = await call();
      counts.push(Math.floor((2 * (time.nowMs - startMs)) / unitMs) / 2);
      return result;
    },
  };
}

type Run = Awaited<ReturnType<typeof start>>;

interface Row {
  /** Round trips through one node, and on average through random nodes. */
  readonly roundTrips: readonly [number, number];
  /** 1 by default. */
  readonly fsyncs?: number;
  /** Prepares the key, and returns one repetition. */
  readonly open: (run: Run) => Promise<(index: number) => Promise<unknown>>;
}

const acquire = async (run: Run, name = 'a') => (await run.locks().acquire({ name })).lease;
const release = async (run: Run, lease: string) =>
  assert.ok((await run.locks().release(lease)).released);
const renew = async (run: Run, lease: string) => assert.ok((await run.locks().renew(lease)).held);

const rows: Readonly<Record<string, Row>> = {
  'a create with a TTL': {
    roundTrips: [2, 2],
    open: async (run) => async (index) => {
      const options = { ifAbsent: true, ttlMs: 600_000 } as const;
      assert.ok((await run.count(() => run.client().put(`a${index}`, 1, options))).applied);
    },
  },
  'a put after an idle second': {
    roundTrips: [2, 2],
    open: async (run) => async (index) => {
      await run.time.sleep(1_000);
      await run.count(() => run.client().put('a', index));
    },
  },
  'a create after an idle second': {
    roundTrips: [2, 2],
    open: async (run) => async (index) => {
      await run.time.sleep(1_000);
      await run.count(() => run.client().put(`a${index}`, 1, { ifAbsent: true }));
    },
  },
  'a compare-and-set': {
    roundTrips: [1, 2],
    open: async (run) => {
      let { version } = await run.client().put('a', 0);
      return async (index) => {
        const result = await run.count(() => run.client().put('a', index, { ifVersion: version }));
        version = result.applied ? result.version : assert.fail('not applied');
      };
    },
  },
  'an increment': {
    roundTrips: [1, 2],
    open: async (run) => async (index) =>
      assert.equal((await run.count(() => run.client().increment('a'))).value, index + 1),
  },
  'an expire': {
    roundTrips: [1, 2],
    open: async (run) => {
      await run.client().put('a', 0);
      return async () => assert.ok(await run.count(() => run.client().expire('a', 600_000)));
    },
  },
  'an acquire of a new lock': {
    roundTrips: [2, 2],
    open: async (run) => (index) => run.count(() => acquire(run, `a${index}`)),
  },
  'an acquire': {
    roundTrips: [1, 2],
    open: async (run) => async () => release(run, await run.count(() => acquire(run))),
  },
  'a release': {
    roundTrips: [1, 2],
    open: async (run) => async () => {
      const lease = await acquire(run);
      await run.count(() => release(run, lease));
    },
  },
  'a renewal': {
    roundTrips: [1, 2],
    open: async (run) => {
      const lease = await acquire(run);
      return () => run.count(() => renew(run, lease));
    },
  },
  'a release after a renewal': {
    roundTrips: [1, 2],
    open: async (run) => async () => {
      const lease = await acquire(run);
      await renew(run, lease);
      await run.count(() => release(run, lease));
      run.locks();
    },
  },
  'a handoff, with the renewal of the grant': {
    roundTrips: [6, 8],
    // The release, the grant and its renewal.
    fsyncs: 3,
    open: async (run) => {
      let lease = await acquire(run);
      const wait = async () => {
        const granted = await acquire(run);
        await renew(run, granted);
        return granted;
      };
      return async () => {
        const waiting = wait();
        await run.time.sleep(15 * roundTripMs);
        [lease] = await run.count(() => Promise.all([waiting, release(run, lease)]));
        run.locks();
      };
    },
  },
};

/** The counts of 18 repetitions, after three to warm up. */
async function countsOf({ open }: Row, slow: 'links' | 'disks', nodes: readonly number[]) {
  const run = await start(slow, nodes);
  const repeat = async () => {
    const once = await open(run);
    for (let index = 0; index < 21; index++) await once(index);
  };
  await run.time.settle(repeat(), 600_000);
  return run.counts.slice(3);
}

const meanOf = (counts: readonly number[]) =>
  counts.reduce((sum, count) => sum + count) / counts.length;

for (const [name, row] of Object.entries(rows)) {
  describe(name, () => {
    const [throughOne, throughAny] = row.roundTrips;
    it(`takes at most ${throughOne} round trips through one node`, async () => {
      const mean = meanOf(await countsOf(row, 'links', [0]));
      assert.ok(mean >= 1 && mean <= throughOne, `${mean} round trips`);
    });

    it(`takes at most ${throughAny} round trips through random nodes`, async () => {
      const mean = meanOf(await countsOf(row, 'links', anyNode));
      assert.ok(mean >= 1 && mean <= throughAny, `${mean} round trips`);
    });

    const { fsyncs = 1 } = row;
    it(`usually takes ${fsyncs} fsyncs in sequence`, async () => {
      // A write can also wait for the periodic fsync of a clock ceiling.
      const counts = (await countsOf(row, 'disks', [0])).toSorted((left, right) => left - right);
      assert.equal(counts[counts.length / 2], fsyncs);
    });
  });
}

it('takes one fsync per round for three callers of a counter on an otherwise idle node', async () => {
  const { client, time } = await start('disks', [0]);
  const startMs = time.nowMs;
  const caller = async () => {
    for (let count = 0; count < 50; count++) await client().increment(7);
  };
  await time.settle(Promise.all([caller(), caller(), caller()]));
  // The rounds alternate between one caller and a batch of the other two.
  const fsyncsPerRound = (time.nowMs - startMs) / fsyncMs / 100;
  assert.ok(fsyncsPerRound < 1.2, `${fsyncsPerRound} fsyncs per round`);
});
