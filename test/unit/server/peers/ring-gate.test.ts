import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ring } from '../../../../src/model/ring.ts';
import { RingGate } from '../../../../src/server/peers/ring-gate.ts';
import { nextEpoch } from '../../../../src/server/ring/ring-change.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';
import { settlePromises } from '../../../support/simulated-time.ts';

describe('RingGate', () => {
  it('buffers frames in order until the preceding ring is durable', async () => {
    const rings = [ringOf('a', 'b')];
    for (const ring of rings) if (rings.length < 3) rings.push(nextEpoch(ring, {}));
    const writes: (() => void)[] = [];
    const passed: number[] = [];
    const keeper = {
      current: ringOf('a', 'b'),
      adopt: ({ epoch }: Ring) =>
        epoch === 1 ? undefined : new Promise<void>((resolve) => writes.push(resolve)),
      enableTransactions: () => undefined,
      setBaseline: async () => undefined,
      onChange: () => undefined,
    };
    type Frame = { readonly kind: 'number'; readonly number: number };
    const gate = new RingGate<Frame>(keeper, ({ number }) => passed.push(number));
    const [known, second, third] = rings.map((ring) => ({ kind: 'ring', ring }) as const);
    let number = 0;
    for (const ring of [known, second, third]) {
      gate.take({ kind: 'number', number: ++number });
      if (ring !== undefined) gate.take(ring);
    }
    gate.take({ kind: 'number', number: ++number });
    assert.deepEqual(passed, [1, 2], 'a ring that is known holds nothing up');
    writes.shift()?.();
    await settlePromises();
    assert.deepEqual(passed, [1, 2, 3]);
    writes.shift()?.();
    await settlePromises();
    assert.deepEqual(passed, [1, 2, 3, 4]);
  });
});
