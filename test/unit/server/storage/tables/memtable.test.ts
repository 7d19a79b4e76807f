import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Memtable } from '../../../../../src/server/storage/tables/memtable.ts';
import { fc } from '../../../../support/fast-check.ts';

const everything = { start: new Uint8Array(), end: undefined };
const write = fc.record({ key: fc.nat(7), value: fc.option(fc.nat(255), { nil: undefined }) });
const step = fc.oneof(write, fc.constantFrom('freeze', 'drop', 'scan'));

function scan(memtable: Memtable) {
  const entries = { [Symbol.iterator]: () => memtable.within(everything, false) };
  return [...entries].map(([key, value]) => [key[0], value?.[0]]);
}

describe('Memtable', () => {
  it('serves the latest change of each key until a checkpoint that includes it completes', async () => {
    const property = fc.property(fc.array(step, { minLength: 40 }), (steps) => {
      const memtable = new Memtable();
      let model: { key: number; value: number | undefined; isFrozen?: true }[] = [];
      const actions = {
        freeze: () => {
          assert.equal(memtable.freeze().size, model.length);
          model = model.map((change) => ({ ...change, isFrozen: true }));
        },
        drop: () => {
          memtable.dropFrozen();
          model = model.filter(({ isFrozen }) => !isFrozen);
        },
        scan: () =>
          assert.deepEqual(scan(memtable), model.map(({ key, value }) => [key, value]).sort()),
      };
      const bytesOf = (value?: number) => (value === undefined ? undefined : Uint8Array.of(value));
      for (const next of steps) {
        if (typeof next === 'string') actions[next]();
        else {
          memtable.set(Uint8Array.of(next.key), bytesOf(next.value));
          model = [...model.filter(({ key }) => key !== next.key), next];
        }
        for (let key = 0; key <= 7; key++) {
          const change = model.find((each) => each.key === key);
          assert.deepEqual(
            memtable.find(Uint8Array.of(key)),
            change && { value: bytesOf(change.value) },
          );
        }
      }
    });
    await fc.assert(property);
  });
});
