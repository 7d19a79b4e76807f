/** Raises a live cluster's redundancy, by adding replicas or nodes, and then loses nodes. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import type { RepairMode } from '../../../src/model/repair-mode.ts';
import { type ProcessCluster, runCli, startCluster, until } from '../../support/processes.ts';

/** Generous, because no call may fail even on a busy machine. */
const timeoutMs = 20_000;
const changedMsMax = 120_000;
const initialKeys = 400;
const writers = 4;

/** A durable cluster, its operator and a client that remembers every acknowledged value. */
class Deployment {
  readonly cluster: ProcessCluster;
  readonly #client: QuorateClient;
  readonly #expected = new Map<string, string>();
  #writes = 0;

  private constructor(cluster: ProcessCluster, client: QuorateClient) {
    this.cluster = cluster;
    this.#client = client;
  }

  static async start(nodes: number, mode: RepairMode = 'BOTH'): Promise<Deployment> {
    const cluster = await startCluster({ nodes, mode, isDurable: true });
    const url = `quorate://${cluster.address('replica0')}`;
    const deployment = new Deployment(cluster, await QuorateClient.connect(url, { timeoutMs }));
    await deployment.writeInitialKeys();
    return deployment;
  }

  async stop(): Promise<void> {
    await this.#client.close();
    await this.cluster.stop();
  }

  /** Gives each initial key a new value. */
  async writeInitialKeys(): Promise<void> {
    await Promise.all(
      Array.from({ length: initialKeys }, (_, index) => this.#write(`initial:${index}`)),
    );
  }

  /** Runs `action` while writers create, overwrite and read keys. No call may fail. */
  async underLoad(action: () => Promise<void>): Promise<void> {
    let isOver = false;
    const work = async (_: unknown, writer: number) => {
      for (let round = 0; !isOver; round++) {
        const key = `writer${writer}:${round % 100}`;
        assert.equal(await this.#client.get(key), this.#expected.get(key), key);
        await this.#write(key);
      }
    };
    const acted = action().finally(() => {
      isOver = true;
    });
    const results = await Promise.allSettled([acted, ...Array.from({ length: writers }, work)]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  /** Runs `quorate ring`. @returns what it printed. */
  async ring(...words: readonly string[]): Promise<string> {
    const target = ['-s', this.cluster.address('replica0'), `--timeout=${timeoutMs}ms`];
    const { code, stdout, stderr } = await runCli(['ring', ...words, ...target]);
    assert.equal(code, 0, stderr);
    return stdout + stderr;
  }

  /** Plans a ring change and commits it. */
  async begin(...words: readonly string[]): Promise<void> {
    const [, planId = ''] = /--commit (\w+)/.exec(await this.ring(...words)) ?? [];
    assert.match(await this.ring(...words, '--commit', planId), /the change has begun/);
  }

  async untilSettled(): Promise<void> {
    assert.match(await this.ring('status', '--watch'), /no change is under way/);
  }

  /** Waits until each key has its acknowledged value on exactly its `count` replicas. */
  async untilReplicated(count: number): Promise<void> {
    const client = this.cluster.client('replica0', { timeoutMs });
    const { nodes, tokenRanges, replicationFactor } = await client.describeCluster();
    assert.equal(replicationFactor, count);
    for (const { preferenceList } of tokenRanges) assert.equal(preferenceList.length, count);
    const clients = nodes.map(({ name }) => [name, this.cluster.client(name)] as const);
    let wrong: string[] = [];
    const isReplicated = async () => {
      wrong = [];
      const copies = new Map<string, number>();
      for (const [name, node] of clients) {
        for await (const entry of node.listEntries()) {
          const { token, value } = entry;
          const key = Buffer.from(entry.key).toString();
          const range = tokenRanges.find(({ first, last }) => first <= token && token <= last);
          const isCurrent = value?.kind === 'text' && value.text === this.#expected.get(key);
          if (!range?.preferenceList.includes(name)) wrong.push(`${key} is still on ${name}`);
          else if (isCurrent) copies.set(key, (copies.get(key) ?? 0) + 1);
        }
      }
      for (const key of this.#expected.keys()) {
        if (copies.get(key) !== count) wrong.push(`${key} has ${copies.get(key) ?? 0} copies`);
      }
      return wrong.length === 0;
    };
    await until(() => wrong.slice(0, 10).join(', '), isReplicated, changedMsMax);
  }

  /** Reads every key at QUORUM through one node. */
  async checkThrough(name: string): Promise<void> {
    const client = this.cluster.client(name, { timeoutMs });
    for (const [key, text] of this.#expected) {
      assert.deepEqual((await client.get(key)).value, { kind: 'text', text }, key);
    }
  }

  async #write(key: string): Promise<void> {
    const text = `value ${this.#writes++}`;
    await this.#client.put(key, text);
    this.#expected.set(key, text);
  }
}

describe('five nodes that change their replication factor under load', () => {
  let deployment: Deployment;

  before(async () => {
    deployment = await Deployment.start(5);
  });
  after(() => deployment?.stop());

  it('lose nothing if the change is aborted halfway', async () => {
    const client = deployment.cluster.client('replica0', { timeoutMs });
    const progress = async () => {
      const { ringChange } = await client.describeCluster();
      assert.ok(ringChange !== undefined, 'the change is still in progress');
      return ringChange;
    };
    await deployment.underLoad(async () => {
      await deployment.begin('replicas', '5');
      await until(
        'tokens are moving',
        async () => (await progress()).tokensJoint > 0,
        changedMsMax,
      );
      await client.changeRing('pause');
      await until(
        'they have moved',
        async () => (await progress()).tokensJoint === 0,
        changedMsMax,
      );
      const { tokensLeft, tokensTotal } = await progress();
      assert.ok(tokensLeft > 0 && tokensLeft < tokensTotal, `${tokensLeft} of ${tokensTotal} left`);
      await deployment.ring('abort');
      await deployment.untilSettled();
    });
    await deployment.untilReplicated(3);
    await deployment.checkThrough('replica1');
  });

  it('each hold every key with five replicas, and serve QUORUM without two of them', async () => {
    const { cluster } = deployment;
    await deployment.underLoad(async () => {
      await deployment.begin('replicas', '5');
      await deployment.untilSettled();
    });
    await deployment.untilReplicated(5);
    const lost = ['replica1', 'replica2'];
    await Promise.all(lost.map((name) => cluster.kill(name)));
    await deployment.checkThrough('replica3');
    // The two nodes miss these writes, and return just before the replica lists shrink.
    await deployment.underLoad(() => cluster.untilSeen('replica0', 'replica2', 'down'));
    await Promise.all(lost.map((name) => cluster.restart(name)));
    await cluster.untilMet(cluster.names, changedMsMax);
  });

  it('lose nothing when they return to three replicas', async () => {
    await deployment.underLoad(async () => {
      await deployment.begin('replicas', '3');
      await deployment.untilSettled();
    });
    await deployment.untilReplicated(3);
    await deployment.checkThrough('replica2');
  });
});

describe('a stale replica', () => {
  it('receives the writes that it missed when the replication factor is lowered', async (t) => {
    // Without hints and read repair, only the ring change can update the replica.
    const deployment = await Deployment.start(3, 'NONE');
    t.after(() => deployment.stop());
    const { cluster } = deployment;
    await cluster.stopNode('replica2');
    await cluster.untilSeen('replica0', 'replica2', 'down');
    await deployment.writeInitialKeys();
    await cluster.restart('replica2');
    await cluster.untilMet(cluster.names, changedMsMax);
    await deployment.begin('replicas', '2');
    await deployment.untilSettled();
    await deployment.untilReplicated(2);
  });
});

describe('a cluster that grows from one node to three under load', () => {
  it('survives the loss of its first node', async (t) => {
    const deployment = await Deployment.start(1);
    t.after(() => deployment.stop());
    const { cluster } = deployment;
    const names = ['replica0'];
    await deployment.underLoad(async () => {
      for (const name of ['replica1', 'replica2']) {
        await cluster.join(name, 'replica0');
        names.push(name);
        await cluster.untilMet(names, changedMsMax);
        await deployment.begin('join', name);
        await deployment.untilSettled();
      }
    });
    await deployment.untilReplicated(3);
    await cluster.kill('replica0');
    await deployment.checkThrough('replica1');
    const value = { kind: 'text', text: 'written by the survivors' } as const;
    const created = await cluster.client('replica2', { timeoutMs }).putIf('new', value, undefined);
    assert.ok(created.applied);
    assert.deepEqual((await cluster.client('replica1', { timeoutMs }).get('new')).value, value);
  });
});
