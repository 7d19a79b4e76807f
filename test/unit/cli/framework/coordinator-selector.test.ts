/** Coordinator selection, failover and retries against scripted nodes. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { CoordinatorSelector } from '../../../../src/cli/framework/coordinator-selector.ts';
import type { Seed } from '../../../../src/client/routing/seeds.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const certain = { mayHaveApplied: false };
const refused = () => new QuorateError('CONNECTION_FAILED', { ...certain, reason: 'refused' });
/** The error for a write whose connection broke after it was sent. */
const lost = () => new QuorateError('CONNECTION_FAILED', { mayHaveApplied: true, reason: 'lost' });
const notReady = () => new QuorateError('NODE_NOT_READY', certain);
const silent = () =>
  new QuorateError('READ_TIMEOUT', { reason: 'timed out waiting for a response' });

const nodes: readonly Seed[] = ['a', 'b', 'c'].map((name) => ({ name, address: `${name}:1` }));

/** A fake cluster in which dead nodes refuse connections and requests have scripted outcomes. */
class ToldCluster {
  readonly dead = new Set<string>();
  /** `connect a` and `call a`, in order; connections that are up are not counted. */
  readonly log: string[] = [];
  readonly moves: string[] = [];
  readonly open = new Set<object>();
  listing: () => Promise<readonly Seed[]>;
  listings = 0;
  readonly coordinator: CoordinatorSelector<ReturnType<ToldCluster['connectTo']>>;
  readonly #planted = new Map<string, QuorateError[]>();

  constructor(listed = nodes) {
    this.listing = async () => listed;
    const list = () => {
      this.listings++;
      return this.listing();
    };
    this.coordinator = new CoordinatorSelector(
      {
        clock: new SimulatedHost(new SimulatedTime()),
        seeds: { list },
        open: (address) => this.connectTo(address.slice(0, 1)),
      },
      (left, to) => {
        const from = left.map(({ node, error }) => `${node.name} ${error.code}`);
        this.moves.push([...from, `to ${to.name}`].join(', '));
      },
    );
  }

  /** Scripts the outcomes of a node's next requests. */
  injectFault(name: string, ...errors: readonly QuorateError[]): void {
    this.#planted.set(name, [...errors]);
  }

  /** Sends a request. @returns the recorded steps and the outcome. */
  async call(): Promise<readonly string[]> {
    this.log.length = 0;
    const outcome = await this.coordinator
      .use(2_000, (client) => client.call())
      .catch((thrown: unknown) => QuorateError.from(thrown).code);
    return [...this.log, outcome];
  }

  connectTo(name: string) {
    let isConnected = false;
    const client = {
      connect: async () => {
        if (!isConnected || this.dead.has(name)) this.log.push(`connect ${name}`);
        if (this.dead.has(name)) throw refused();
        isConnected = true;
      },
      call: async () => {
        this.log.push(`call ${name}`);
        const error = this.#planted.get(name)?.shift();
        if (error !== undefined) throw error;
        return 'OK';
      },
      close: () => {
        this.open.delete(client);
      },
    };
    this.open.add(client);
    return client;
  }
}

describe('the coordinator selector', () => {
  it('selects the first reachable node and stays with it', async () => {
    const cluster = new ToldCluster();
    cluster.dead.add('a');
    assert.deepEqual(await cluster.call(), ['connect a', 'connect b', 'call b', 'OK']);
    cluster.dead.clear();
    assert.deepEqual(await cluster.call(), ['call b', 'OK']);
    assert.deepEqual(cluster.moves, ['a CONNECTION_FAILED, to b']);
    assert.deepEqual([cluster.listings, cluster.open.size], [1, 1]);
  });

  it('fails over, and returns to a failed node only after trying all others', async () => {
    const cluster = new ToldCluster();
    await cluster.call();
    cluster.dead.add('a');
    assert.deepEqual(await cluster.call(), ['connect a', 'connect b', 'call b', 'OK']);
    cluster.dead.add('b');
    assert.deepEqual(await cluster.call(), ['connect b', 'connect c', 'call c', 'OK']);
    cluster.dead.add('c').delete('a');
    assert.deepEqual(await cluster.call(), ['connect c', 'connect a', 'call a', 'OK']);
    assert.deepEqual([cluster.listings, cluster.open.size], [1, 1], 'nobody was asked for more');
    cluster.dead.add('a');
    cluster.listing = async () => [...nodes, { name: 'd', address: 'd:1' }];
    assert.deepEqual((await cluster.call()).slice(-3), ['connect d', 'call d', 'OK']);
  });

  it('retries a request that was definitely not applied, once per node', async () => {
    for (const error of [notReady(), refused(), new QuorateError('CLOCK_SKEW', certain)]) {
      const cluster = new ToldCluster();
      cluster.injectFault('a', error);
      assert.deepEqual((await cluster.call()).slice(1), ['call a', 'connect b', 'call b', 'OK']);
    }
    const cluster = new ToldCluster();
    for (const { name = '' } of nodes) cluster.injectFault(name, notReady(), notReady());
    const calls = (await cluster.call()).filter((what) => !what.startsWith('connect'));
    assert.deepEqual(calls, ['call a', 'call b', 'call c', 'NODE_NOT_READY']);
    assert.equal(cluster.open.size, 0);
  });

  it('never retries an uncertain write, but fails over for the next request', async () => {
    const unanswered = new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true });
    for (const error of [lost(), unanswered, silent()]) {
      const cluster = new ToldCluster();
      cluster.injectFault('a', error);
      assert.deepEqual(await cluster.call(), ['connect a', 'call a', error.code]);
      assert.deepEqual(await cluster.call(), ['connect b', 'call b', 'OK']);
    }
  });

  it('keeps the coordinator after a cluster-wide error', async () => {
    const cluster = new ToldCluster();
    for (const error of [
      new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2, alive: 1, ...certain }),
      new QuorateError('READ_TIMEOUT', { required: 2, received: 1 }),
      new QuorateError('WRITE_TIMEOUT', { required: 2, received: 1, mayHaveApplied: true }),
      new QuorateError('OVERLOADED', certain),
      new QuorateError('INVALID_KEY'),
    ]) {
      cluster.injectFault('a', error);
      assert.deepEqual((await cluster.call()).slice(-2), ['call a', error.code]);
    }
    assert.deepEqual(cluster.moves, ['to a']);
  });

  it('works without ZooKeeper once it knows the nodes', async () => {
    const cluster = new ToldCluster();
    cluster.listing = () => Promise.reject(new QuorateError('NO_COORDINATOR'));
    assert.deepEqual(await cluster.call(), ['NO_COORDINATOR']);
    cluster.listing = async () => nodes;
    await cluster.call();
    cluster.listing = () => Promise.reject(new QuorateError('NO_COORDINATOR'));
    for (const { name = '' } of nodes) cluster.dead.add(name);
    assert.equal((await cluster.call()).at(-1), 'NO_COORDINATOR');
    cluster.dead.delete('a');
    assert.deepEqual((await cluster.call()).slice(-2), ['call a', 'OK']);
  });

  it('reports why each node is unreachable, or the original error for a single node', async () => {
    const problemOf = async (cluster: ToldCluster) => {
      for (const { name = '' } of nodes) cluster.dead.add(name);
      const problem = await cluster.coordinator.connect(2_000).catch(QuorateError.from);
      assert.ok(problem instanceof QuorateError);
      const { retryable, mayHaveApplied } = problem;
      assert.deepEqual([retryable, mayHaveApplied, cluster.open.size], [true, false, 0]);
      return problem;
    };
    const all = await problemOf(new ToldCluster());
    assert.equal(all.code, 'NO_COORDINATOR');
    assert.match(all.message, /\(a at a:1, b at b:1, c at c:1: refused\)/);
    assert.equal((await problemOf(new ToldCluster(nodes.slice(0, 1)))).code, 'CONNECTION_FAILED');
  });

  it('fails over once for concurrent requests', async () => {
    const cluster = new ToldCluster();
    await cluster.call();
    cluster.dead.add('a');
    assert.deepEqual(
      (await Promise.all([cluster.call(), cluster.call(), cluster.call()])).map((log) =>
        log.at(-1),
      ),
      ['OK', 'OK', 'OK'],
    );
    assert.deepEqual([cluster.moves.length, cluster.open.size], [2, 1]);
  });

  it('opens no connections after it is closed', async () => {
    const cluster = new ToldCluster();
    const looking = cluster.call();
    cluster.coordinator.close();
    assert.equal((await looking).at(-1), 'CANCELLED');
    assert.deepEqual([await cluster.call(), cluster.open.size], [['CANCELLED'], 0]);
  });
});
