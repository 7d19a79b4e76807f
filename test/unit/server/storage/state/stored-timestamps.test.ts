import assert from 'node:assert/strict';
import { it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import { StoredTimestamps } from '../../../../../src/server/storage/state/stored-timestamps.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

it('timestamps survive a restart, and a corrupt row does not prevent startup', async () => {
  const time = new SimulatedTime();
  const tables = new MemoryTables({ clock: new SimulatedHost(time) });
  new StoredTimestamps(tables, 'times').set('a', 7);
  await time.advance(1);
  assert.equal(new StoredTimestamps(tables, 'times').of('a'), 7);
  for (const text of ['[["a",7', '[7]', '{"a":7}', '']) {
    tables.writeNow([{ table: 'meta', key: encodeText('times'), value: encodeText(text) }]);
    assert.equal(new StoredTimestamps(tables, 'times').of('a'), undefined);
  }
});
