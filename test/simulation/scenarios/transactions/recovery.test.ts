import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mapKeyToBytes } from '../../../../src/base/bytes.ts';
import { transactionBytesMax, transactionKeysMax } from '../../../../src/base/limits.ts';
import { decisionKeyOf } from '../../../../src/model/decision-key.ts';
import { rangeOfKey } from '../../../../src/model/key-range.ts';
import { type TransactionStep, transactionBytes } from '../../../../src/model/transaction.ts';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { engineWarnings } from '../../../../src/server/status/warnings/engine-warnings.ts';
import { textValue } from '../../../support/simulated-cluster.ts';
import { first, holders, outsider, put, putBoth, Scene, second } from './scene.ts';

function warningsOn(scene: Scene, node: string): string {
  return engineWarnings(scene.cluster.engine(node))
    .map(({ kind, message }) => `[${kind}] ${message}`)
    .join('\n');
}

describe('a transaction whose coordinator dies', () => {
  for (const [when, filter, value] of [
    ['after one intent', { step: 'intend', key: second }, 'old'],
    ['after its intents', { step: 'validate' }, 'old'],
    ['after validation', { step: 'decide' }, 'old'],
    ['after a majority has accepted its commit', { step: 'publish' }, 'new'],
    ['after its decision', { step: 'store' }, 'new'],
    ['after one store', { step: 'store', key: second }, 'new'],
    ['after all stores', { step: 'delete' }, 'new'],
  ] as const) {
    it(`${when} is all or nothing, and leaves nothing behind`, async () => {
      const scene = await Scene.start();
      const gate = scene.hold({ ...filter, from: outsider });
      void scene.begin();
      await gate.reached();
      scene.cluster.kill(outsider);
      assert.deepEqual(await scene.both(), [value, value]);
      await scene.untilClean(35_000);
      assert.deepEqual(await scene.both(), [value, value]);
    });
  }

  it('is aborted even if no request needs its keys', async () => {
    const scene = await Scene.start();
    const decision = scene.hold({ step: 'decide', from: outsider });
    void scene.begin();
    await decision.reached();
    scene.cluster.kill(outsider);
    assert.deepEqual(scene.withIntents(), holders);
    await scene.untilClean(35_000);
  });

  it('has its 64 keys stored at most once by each replica', async () => {
    const scene = await Scene.start();
    const steps = Array.from({ length: transactionKeysMax }, (_, key) => put(key, 'new'));
    const stores = scene.hold({ step: 'store', from: outsider });
    void scene.begin(steps);
    await stores.reached();
    scene.cluster.kill(outsider);
    assert.deepEqual(
      await scene.list(),
      steps.map((_, key) => `${key}=new`),
    );
    await scene.untilClean();
    for (const node of holders) {
      const sent = scene.sent.filter(
        ({ from, step, to }) => step === 'store' && from === node && to !== node,
      );
      assert.ok(sent.length <= 2 * steps.length, `${node} sent ${sent.length} records`);
    }
  });

  it('has its leftover decision deleted after all replicas restart', async () => {
    const scene = await Scene.start();
    scene.hold({ step: 'delete', from: outsider });
    assert.equal(await scene.transact(), 'applied');
    await scene.time.advance(2_000);
    const [name = ''] = scene.parts('replica0').storage.commits;
    const key = mapKeyToBytes(name);
    scene.cluster.kill(outsider);
    await scene.restart(...holders);
    const hasCommit = (node: string) => scene.parts(node).storage.get(key)?.value !== undefined;
    assert.ok(holders.every(hasCommit));
    await scene.time.until(() => !holders.some(hasCommit), 25_000, 100);
  });
});

describe('a transaction at both limits', () => {
  const keyBytes = 1_024;
  const text = 'x'.repeat(transactionBytesMax / transactionKeysMax - keyBytes);
  const steps = Array.from(
    { length: transactionKeysMax },
    (_, index): TransactionStep => ({
      key: Buffer.alloc(keyBytes, index),
      write: { value: textValue(text), ttlMs: 3_600_000 },
    }),
  );
  const count = (lines: readonly string[]) => lines.filter((line) => line.endsWith(text)).length;

  it('commits', async () => {
    assert.equal(transactionBytes(steps), transactionBytesMax);
    const scene = await Scene.start();
    assert.equal(await scene.transact(steps), 'applied');
    assert.equal(count(await scene.list()), steps.length);
  });

  it('is exported and recovered from its decision alone, which also travels as a hint', async () => {
    const scene = await Scene.start({ mode: 'HINTED-HANDOFF' });
    scene.cluster.kill('replica2');
    await scene.time.advance(100);
    const stores = scene.hold({ step: 'store', from: outsider });
    void scene.begin(steps);
    await stores.reached();
    await scene.boot('replica2');
    await scene.time.until(() => scene.withCommits().includes('replica2'), 3_000, 10);
    scene.cluster.kill(outsider);
    assert.equal(count(await scene.export()), steps.length);
    await scene.restart(...holders);
    assert.equal(count(await scene.list()), steps.length);
    await scene.untilClean();
  });
});

describe('the intents of a transaction', () => {
  it('are durable before it is validated', async () => {
    const scene = await Scene.start({ flushMs: () => 100 });
    const validation = scene.hold({ step: 'validate' });
    void scene.begin();
    await validation.reached();
    scene.cluster.kill(outsider);
    await scene.restart(...holders);
    assert.ok(scene.withIntents().length >= 2);
  });

  it('hide a half-stored commit after a power cut of all replicas', async () => {
    const scene = await Scene.start();
    const stores = await scene.storeHalf();
    await scene.restart(...holders);
    stores.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('stay while the outcome of its decision is unknown', async () => {
    const scene = await Scene.start();
    scene.hold({ step: 'publish', from: outsider });
    assert.equal(await scene.transact(putBoth, outsider, 200), 'unknown');
    await scene.time.advance(50);
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('are withdrawn at once after a conflict', async () => {
    const scene = await Scene.start();
    const steps = [put(first, 'new'), put(second, 'new', await scene.unchanged(second))];
    const intents = scene.hold({ step: 'intend', key: second });
    const outcome = scene.begin(steps);
    await intents.reached();
    await scene.cluster.put('replica0', second, 'rival', 'ALL');
    intents.open();
    await scene.time.advance(100);
    assert.deepEqual(scene.withIntents(), []);
    assert.equal(await scene.time.settle(outcome), 'step 1 unmet');
  });
});

describe('the coordinator of a transaction', () => {
  it('starts again if one replica fails and another is silent', async () => {
    const scene = await Scene.start();
    scene.hold({ step: ['intend', 'validate'], to: 'replica2' });
    const failing = scene.lose({ step: 'intend', to: 'replica0' });
    const outcome = scene.begin(putBoth, outsider, 1_000);
    await failing.reached();
    failing.open();
    assert.equal(await scene.time.settle(outcome), 'applied');
  });

  it('repeats a failed store', async () => {
    const scene = await Scene.start();
    const stores = scene.lose({ step: 'store' });
    const outcome = scene.begin();
    await stores.reached();
    stores.open();
    assert.equal(await scene.time.settle(outcome), 'applied');
  });
});

describe('recovery', () => {
  it('aborts a slow coordinator for good before it frees a key', async () => {
    const scene = await Scene.start();
    const condition = await scene.unchanged(second);
    const decision = scene.hold({ step: 'decide', from: outsider });
    const outcome = scene.begin([put(first, 'new'), put(second, 'new', condition)]);
    await decision.reached();
    const change = { kind: 'write', condition, value: textValue('rival') } as const;
    assert.ok((await scene.cluster.writeIf('replica0', second, change)).isApplied);
    decision.open();
    assert.equal(await scene.time.settle(outcome), 'step 1 unmet');
    assert.deepEqual(await scene.both(), ['old', 'rival']);
  });

  it('keeps a decision until every record is on a majority', async () => {
    const scene = await Scene.start();
    const stores = await scene.storeHalf();
    assert.equal(await scene.get(second), 'failed');
    await scene.time.advance(3_000);
    stores.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('catches up with a key before it lets a waiting read continue', async () => {
    const scene = await Scene.start();
    scene.lose({ step: ['intend', 'validate'], to: 'replica0' });
    scene.lose({ step: 'store', key: second, from: outsider, to: 'replica2' });
    const stores = scene.hold({ step: 'store', key: second, from: outsider });
    const outcome = scene.begin();
    await stores.reached();
    assert.equal(await scene.get(first), 'new');
    // replica0 has no intent, and answers with the old value. replica2 waits, and misses the store.
    scene.lose({ step: 'read', to: 'replica1' });
    const read = scene.beginGet(second);
    await scene.time.advance(100);
    stores.open();
    assert.deepEqual(await scene.time.settle(Promise.all([outcome, read])), ['applied', 'new']);
  });

  it('frees a key whose intent and whose doubt await each other', async () => {
    const scene = await Scene.start();
    const missed = scene.lose({ step: 'store', key: second, to: 'replica1' });
    assert.equal(await scene.transact(), 'applied');
    await scene.time.advance(100);
    missed.open();
    scene.lose({ operation: 'accept', key: second, from: outsider, to: ['replica1', 'replica2'] });
    scene.lose({ operation: 'prepare', key: second, from: outsider, to: 'replica1' });
    const change = {
      kind: 'write',
      condition: { kind: 'present' },
      value: textValue('next'),
    } as const;
    await assert.rejects(scene.cluster.writeIf(outsider, second, change, { timeoutMs: 200 }));
    // replica0 serves no read until replica1 votes, and replica1 cannot catch up without that read.
    scene.cluster.kill('replica2');
    await scene.restart('replica0');
    assert.deepEqual(scene.withIntents(), ['replica1']);
    assert.equal(await scene.get(second), 'failed');
    await scene.time.advance(35_000);
    assert.equal(await scene.get(second), 'next');
  });

  it('reports a malformed decision, and stores nothing', async () => {
    const logged: string[] = [];
    const warn: Logger['warn'] = (event, data) => logged.push(`${event} ${data?.['reason']}`);
    const scene = await Scene.start({ logger: { ...silentLogger, warn } });
    const key = decisionKeyOf(first, new Uint8Array(16));
    const change = { kind: 'write', condition: { kind: 'absent' }, value: textValue('?') } as const;
    await scene.cluster.writeIf('replica0', 0, change, { key });
    await scene.time.advance(55_000);
    const cause = /the decision of a transaction in token 10 is malformed/;
    assert.match(logged.join(), cause);
    assert.match(warningsOn(scene, 'replica0'), cause);
    assert.deepEqual(scene.withCommits(), holders);
    assert.deepEqual(await scene.export(), ['10=old', '20=old']);
  });
});

describe('a key whose transaction cannot be decided', () => {
  /** The replicas of this key are replica2, replica3 and replica0. Its decision needs replica1 or replica2. */
  const far = 150;

  async function block(): Promise<Scene> {
    const scene = await Scene.start();
    const decision = scene.hold({ step: 'decide', from: 'replica1' });
    void scene.begin([put(first, 'new'), put(far, 'new')], 'replica1');
    await decision.reached();
    scene.cluster.kill('replica1');
    scene.cluster.kill('replica2');
    decision.open();
    return scene;
  }

  it('fails gets, lists, conditional writes and transactions with an error that names the cause', async () => {
    const scene = await block();
    const { cluster, time } = scene;
    const { coordinator } = scene.parts('replica0');
    const cause = { message: /an unfinished transaction blocks the key/, mayHaveApplied: false };
    await assert.rejects(cluster.read('replica0', far), cause);
    const range = rangeOfKey(Uint8Array.of(far));
    const query = { range, level: 'QUORUM', limit: 1, isReverse: false, isKeysOnly: true } as const;
    await assert.rejects(time.settle(Array.fromAsync(coordinator.list(query))), cause);
    await assert.rejects(cluster.writeIf('replica0', far, { kind: 'add', by: 1n }), cause);
    await assert.rejects(time.settle(coordinator.transact([put(far, 'x')], 2_000)), cause);
  });

  it('appears in status by its token until the replicas return', async () => {
    const scene = await block();
    assert.equal(await scene.get(far), 'failed');
    // The get fails after about 3 s, which is also the age from which status reports a blocked key.
    await scene.time.advance(1_000);
    assert.match(
      warningsOn(scene, outsider),
      /\[blocked\] replica3: unfinished transactions have blocked QUORUM reads of 1 key \(token 150\) for \d+ s.*replica1.*replica2/,
    );
    await scene.boot('replica1');
    assert.equal(await scene.get(far), 'absent');
    await scene.time.advance(1_000);
    assert.doesNotMatch(warningsOn(scene, outsider), /transactions/);
  });

  it('serves weak reads, and is freed by a put', async () => {
    const scene = await block();
    assert.equal(await scene.get(far, 'replica0', 'ONE'), 'absent');
    await scene.cluster.put('replica0', far, 'put');
    assert.equal(await scene.get(far), 'put');
  });
});
