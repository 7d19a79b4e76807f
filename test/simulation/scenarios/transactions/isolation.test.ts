import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clockAtMs, versionAfter } from '../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../src/model/versioned-value.ts';
import { textValue } from '../../../support/simulated-cluster.ts';
import { check, first, holders, outsider, put, Scene, second } from './scene.ts';

const rival = textValue('rival');
const secondKey = Uint8Array.of(second);

/** The Paxos proposal of a conditional write of the second key, whose coordinator has died. */
async function orphanedAccept(scene: Scene) {
  const { version } = await scene.unchanged(second);
  const madeAt = clockAtMs(scene.cluster.host('replica0').realtimeMs() + 1);
  const origin = { madeAt, requestId: 'orphan', keyAbsentSince: undefined };
  const proposal: VersionedValue = { version: versionAfter(version), value: rival, origin };
  const ballot = { clock: madeAt + clockAtMs(400), node: 'gone' };
  return { operation: 'accept', key: secondKey, ballot, proposal } as const;
}

describe('a half-stored transaction', () => {
  it('makes a QUORUM list wait', async () => {
    const scene = await Scene.start();
    const stores = await scene.storeHalf();
    stores.open();
    assert.deepEqual(await scene.list(), ['10=new', '20=new']);
  });

  it('makes a conditional write wait before its condition fails', async () => {
    const scene = await Scene.start();
    const stores = await scene.storeHalf();
    stores.open();
    const change = { kind: 'write', condition: { kind: 'absent' }, value: rival } as const;
    const result = await scene.cluster.writeIf('replica0', second, change);
    assert.ok(!result.isApplied);
    assert.equal(String(Buffer.from(result.current.record?.value?.bytes ?? [])), 'new');
  });

  it('lets weak gets and lists pass', async () => {
    const scene = await Scene.start();
    await scene.storeHalf();
    assert.equal(await scene.get(second, 'replica0', 'ONE'), 'old');
    assert.deepEqual(await scene.list('ONE'), ['10=new', '20=old']);
  });

  it('fails the batches of an import for its absent key', async () => {
    const scene = await Scene.start();
    const { ballot, proposal } = await orphanedAccept(scene);
    const decision = scene.hold({ step: 'decide' });
    void scene.begin([put(30, 'new')]);
    await decision.reached();
    const keys = [Uint8Array.of(30), Uint8Array.of(31)];
    const records = keys.map((key) => ({ key, record: proposal }));
    for (const request of [
      { operation: 'prepare-batch', ballot, keys },
      { operation: 'accept-batch', ballot, records },
    ] as const) {
      const reply = await scene.ask('replica0', request);
      assert.deepEqual(reply.outcome === 'batch' && [...reply.succeeded], [0, 1]);
    }
  });
});

describe('a transaction beside puts', () => {
  it('validates a written key only after all its intents are in place', async () => {
    const scene = await Scene.start();
    const steps = [put(first, 'new', await scene.unchanged(first)), put(second, 'new')];
    const intents = scene.hold({ step: 'intend', key: second });
    const outcome = scene.begin(steps);
    await intents.reached();
    // The transaction would have to precede this put, and follow the get after it.
    await scene.cluster.put('replica0', first, 'rival', 'ALL');
    assert.equal(await scene.get(second), 'old');
    intents.open();
    assert.equal(await scene.time.settle(outcome), 'step 0 unmet');
  });

  it('notices a put of a key that it only checks', async () => {
    const scene = await Scene.start();
    const steps = [check(first, await scene.unchanged(first)), put(second, 'new')];
    const intents = scene.hold({ step: 'intend' });
    const outcome = scene.begin(steps);
    await intents.reached();
    await scene.cluster.put('replica0', first, 'rival');
    intents.open();
    assert.equal(await scene.time.settle(outcome), 'step 0 unmet');
  });

  it('does not overwrite an earlier put that arrives after validation', async () => {
    const scene = await Scene.start();
    const steps = [put(first, 'new'), put(second, 'new', await scene.unchanged(second))];
    const delayed = scene.hold({ operation: 'store' });
    const written = scene.cluster.startWrite('replica0', second, rival, 'QUORUM', 2_000);
    await delayed.reached();
    const decision = scene.hold({ step: 'decide' });
    const outcome = scene.begin(steps);
    await decision.reached();
    delayed.open();
    await scene.time.settle(written);
    decision.open();
    assert.equal(await scene.time.settle(outcome), 'applied');
    assert.deepEqual(await scene.both(), ['new', 'rival']);
  });

  it('writes back a failed put that it has checked', async () => {
    const scene = await Scene.start();
    scene.lose({ operation: 'store', to: ['replica1', 'replica2'] });
    await assert.rejects(scene.cluster.put('replica0', 30, 'failed put'));
    await scene.time.advance(20);
    scene.lose({ step: 'read', key: 30, from: 'replica0', to: 'replica2' });
    const steps = [check(30, { kind: 'present' }), put(second, 'new')];
    assert.equal(await scene.transact(steps, 'replica0'), 'applied');
    scene.cluster.kill('replica0');
    assert.equal(await scene.get(30, 'replica1'), 'failed put');
  });

  for (const [step, outcome, values] of [
    ['read', 'step 1 unmet', ['old', 'rival']],
    ['intend', 'step 1 unmet', ['old', 'rival']],
    ['validate', 'step 1 unmet', ['old', 'rival']],
    ['decide', 'applied', ['new', 'rival']],
    ['store', 'applied', ['new', 'rival']],
  ] as const) {
    it(`is ordered with a failed put that surfaces before its ${step} step`, async () => {
      const scene = await Scene.start();
      const steps = [put(first, 'new'), put(second, 'new', await scene.unchanged(second))];
      scene.lose({ operation: 'store', to: ['replica1', 'replica2'] });
      await assert.rejects(scene.cluster.put('replica0', second, 'rival'));
      await scene.time.advance(20);
      const hidden = scene.lose({ from: outsider, to: 'replica0' });
      const gate = scene.hold({ step, from: outsider });
      const result = scene.begin(steps);
      await gate.reached();
      const record = scene.parts('replica0').storage.get(secondKey) ?? assert.fail();
      await scene.ask('replica1', { operation: 'replicate', key: secondKey, record });
      hidden.open();
      gate.open();
      assert.equal(await scene.time.settle(result), outcome);
      assert.deepEqual(await scene.both(), values);
    });
  }
});

describe('a transaction beside conditional writes', () => {
  it('completes a proposal that a majority has accepted, and does not take its version', async () => {
    const scene = await Scene.start();
    const steps = [put(first, 'new'), put(second, 'new', await scene.unchanged(second))];
    const accept = await orphanedAccept(scene);
    for (const node of holders) assert.equal((await scene.ask(node, accept)).outcome, 'ok');
    assert.equal(await scene.transact(steps), 'step 1 unmet');
    assert.deepEqual(await scene.both(), ['old', 'rival']);
  });

  it('makes an accept wait whose prepare came before the intent', async () => {
    const scene = await Scene.start();
    const condition = await scene.unchanged(second);
    const accepts = scene.hold({ operation: 'accept', key: second });
    const change = { kind: 'write', condition, value: rival } as const;
    const written = scene.cluster.startWriteIf('replica0', second, change);
    await accepts.reached();
    const decision = scene.hold({ step: 'decide' });
    const outcome = scene.begin([put(first, 'new'), put(second, 'new', condition)]);
    await decision.reached();
    accepts.open();
    await scene.time.advance(50);
    decision.open();
    assert.equal((await scene.time.settle(written)).isApplied, false);
    assert.equal(await scene.time.settle(outcome), 'applied');
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  for (const step of ['read', 'intend', 'validate', 'decide', 'store'] as const) {
    it(`durably replaces a minority proposal from before its ${step} step`, async () => {
      const scene = await Scene.start();
      const accept = await orphanedAccept(scene);
      scene.lose({ step: ['intend', 'validate'], to: 'replica2' });
      const missed = scene.lose({ step: 'store', key: second, to: 'replica0' });
      // The flush of the other record would cover this one.
      scene.lose({ step: 'store', key: first, to: 'replica2' });
      const gate = scene.hold({ step, from: outsider });
      const outcome = scene.begin();
      await gate.reached();
      assert.equal((await scene.ask('replica2', accept)).outcome, 'ok');
      gate.open();
      assert.equal(await scene.time.settle(outcome), 'applied');
      scene.cluster.kill('replica1');
      await scene.restart('replica2');
      assert.equal(scene.cluster.held('replica2', second), 'new');
      missed.open();
      assert.equal(await scene.get(second), 'new');
    });
  }
});

describe('of two transactions that have read the same versions, only one is applied', () => {
  for (const [name, stepOf] of [
    ['if each writes the key that the other checks', check],
    ['if both write the same keys', (key, condition) => put(key, 'new', condition)],
  ] satisfies [string, typeof check][]) {
    it(name, async () => {
      const scene = await Scene.start();
      const [ifFirst, ifSecond] = [await scene.unchanged(first), await scene.unchanged(second)];
      const intents = scene.hold({ step: 'intend', from: 'replica0' });
      const late = scene.begin([put(first, 'new', ifFirst), stepOf(second, ifSecond)], 'replica0');
      await intents.reached();
      const decision = scene.hold({ step: 'decide', from: outsider });
      const early = scene.begin([stepOf(first, ifFirst), put(second, 'new', ifSecond)]);
      await decision.reached();
      intents.open();
      await scene.time.advance(100);
      decision.open();
      assert.equal(await scene.time.settle(early), 'applied');
      assert.match(await scene.time.settle(late), /unmet/);
    });
  }
});

describe('a condition on the version of a value', () => {
  it('fails if the value expired before the transaction', async () => {
    const scene = await Scene.start();
    await scene.cluster.putFor(1_000, 'replica0', first, 'session');
    const steps = [check(first, await scene.unchanged(first)), put(second, 'new')];
    await scene.time.advance(2_000);
    assert.equal(await scene.transact(steps), 'step 0 unmet');
  });

  it('fails if the value expires before validation ends', async () => {
    const scene = await Scene.start();
    await scene.cluster.putFor(200, 'replica0', first, 'session');
    const steps = [check(first, await scene.unchanged(first)), put(second, 'new')];
    const intents = scene.hold({ step: 'intend' });
    const outcome = scene.begin(steps);
    await scene.time.advance(300);
    assert.deepEqual(await scene.both(), ['absent', 'old']);
    intents.open();
    assert.equal(await scene.time.settle(outcome), 'step 0 unmet');
  });
});
