/** Proposals in the window between a commit and the resolution of its promise. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import { Proposals } from '../../../../../src/server/storage/records/proposals.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const key = encodeText('a');
const version = { clock: 5n, node: 'replica0', number: 1 };
const origin = { madeAt: 5n, requestId: 'r', keyAbsentSince: undefined };
const proposal = {
  ballot: { clock: 6n, node: 'replica0' },
  record: { version, value: undefined, origin },
};

describe('a proposal', () => {
  it('that was just removed is absent rather than corrupt', async () => {
    const time = new SimulatedTime();
    const tables = new MemoryTables({ clock: new SimulatedHost(time) });
    const proposals = new Proposals(tables);
    await time.settle(proposals.keep([{ key, ...proposal }]));
    assert.deepEqual(proposals.of(key), proposal);
    // LMDB exposes a commit to readers before it runs the callback.
    await time.settle(tables.write([{ table: 'proposals', key, value: undefined }]));
    assert.equal(proposals.of(key), undefined);
  });
});
