import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nextEpoch } from '../../../../../src/server/ring/ring-change.ts';
import { DurableRing } from '../../../../../src/server/storage/state/durable-ring.ts';
import { noStoredRing, ringFormat } from '../../../../../src/server/storage/state/stored-ring.ts';
import { formatOf, ringOf } from '../../../../support/cluster/node-context.ts';
import { PowerCutStateFile } from '../../../../support/disk/power-cut-state-file.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const first = ringOf('a', 'b', 'c', 'd');
const second = nextEpoch(first, {});
const third = nextEpoch(second, {});

describe('DurableRing', () => {
  const open = () => {
    const time = new SimulatedTime();
    const file = new PowerCutStateFile(new SimulatedHost(time), () => 5, noStoredRing);
    return { time, file, ring: new DurableRing(file, first, assert.fail, formatOf(first)) };
  };

  it('adopts a newer ring only once it is durable', async () => {
    const { time, file, ring } = open();
    const told: number[] = [];
    ring.onChange((now, before) => told.push(before.epoch, now.epoch));
    const adopted = ring.adopt(second);
    await time.advance(4);
    assert.equal(ring.current.epoch, 1, 'a crash would make it answer under the old one again');
    await time.settle(adopted ?? assert.fail());
    assert.equal(ring.current, second);
    assert.equal(file.read().ring, second);
    assert.deepEqual(told, [1, 2]);
    assert.equal(new DurableRing(file, first, assert.fail, formatOf(first)).current, second);
  });

  it('ignores older rings and resolves every adoption of the same ring', async () => {
    const { time, ring } = open();
    const both = [ring.adopt(third), ring.adopt(third), ring.adopt(second)];
    await time.settle(Promise.all(both));
    assert.equal(ring.current, third);
    assert.equal(ring.adopt(second), undefined);
    assert.equal(ring.adopt(third), undefined);
  });

  it('fits the largest cluster in one slot', () => {
    const nodes = Array.from({ length: 256 }, (_, index) => `${index}`.padStart(64, 'n'));
    const bytes = ringFormat.encode({ ...noStoredRing, ring: ringOf(...nodes) });
    assert.ok(bytes.length < ringFormat.slotBytes, `${bytes.length} bytes`);
    assert.equal(ringFormat.decode(bytes)?.state.ring?.nodes.length, 256);
  });
});
