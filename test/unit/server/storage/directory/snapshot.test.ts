import assert from 'node:assert/strict';
import { readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { decisionKeyOf } from '../../../../../src/model/decision-key.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { DataDirectory } from '../../../../../src/server/storage/directory/data-directory.ts';
import { encodeRecord } from '../../../../../src/server/storage/records/record-format.ts';
import { initialNodeState } from '../../../../../src/server/storage/state/node-state.ts';
import { LmdbTables } from '../../../../../src/server/storage/tables/lmdb-tables.ts';
import { temporaryFolder } from '../../../../support/processes.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';

const components = { clock: new SystemClock(), random: new SystemRandom() };
const records = 1_000;

describe('a snapshot', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);

  it('leaves the files of a concurrent snapshot to the same path intact', async () => {
    const open = (node: string) =>
      DataDirectory.open(components, join(folder, node), {
        clusterName: 'quorate',
        node,
        rebuild: false,
      });
    const nodes = [await open('a'), await open('b')];
    const target = join(folder, 'shared');
    const state = () => ({ state: initialNodeState, ring: undefined });
    const results = await Promise.allSettled(
      nodes.map((node) => node.writeSnapshot(target, state)),
    );
    for (const node of nodes) await node.close();
    assert.equal(results[0]?.status, 'fulfilled');
    assert.match(String((results[1] as PromiseRejectedResult).reason), /is not empty/);
    assert.deepEqual(readdirSync(target).sort(), ['data.mdb', 'ring', 'state']);
  });

  for (const damage of [truncateSync, rmSync]) {
    it(`is not restored with the first ring after ${damage.name} of its ring file`, async () => {
      const options = { clusterName: 'quorate', node: 'replica0', rebuild: false };
      const opened = await DataDirectory.open(components, join(folder, 'source'), options);
      const path = join(folder, damage.name);
      await opened.writeSnapshot(path, () => ({ state: initialNodeState, ring: undefined }));
      await opened.close();
      damage(join(path, 'ring'));
      await assert.rejects(
        DataDirectory.open(components, path, { ...options, restore: true }).then((restored) =>
          restored.close(),
        ),
        /file ring is missing or corrupt/,
      );
    });
  }

  it('loses its reserved keys in a restore only if transactions were enabled', async () => {
    const options = { clusterName: 'quorate', node: 'replica0', rebuild: false };
    const key = decisionKeyOf(7, new Uint8Array(16));
    const value = encodeRecord(key, textRecord(versionAt(1)));
    for (const hasTransactions of [false, true]) {
      const source = join(folder, `transactions-${hasTransactions}`);
      const opened = await DataDirectory.open(components, source, options);
      if (hasTransactions) opened.enableTransactions();
      await opened.tables.write([{ table: 'data', key, value }]);
      const path = `${source}.snapshot`;
      await opened.writeSnapshot(path, () => ({ state: initialNodeState, ring: undefined }));
      await opened.close();
      const restored = await DataDirectory.open(components, path, { ...options, restore: true });
      const isKept = restored.tables.get('data', key) !== undefined;
      await restored.close();
      assert.equal(isKept, !hasTransactions);
    }
  });

  it('does not read the records on the main thread, which would block the node', async (context) => {
    const options = { clusterName: 'quorate', node: 'replica0', rebuild: false };
    const opened = await DataDirectory.open(components, join(folder, 'data'), options);
    const changes = Array.from({ length: records }, (_, index) => {
      const key = Buffer.from(`key ${index}`);
      return { table: 'data', key, value: encodeRecord(key, textRecord(versionAt(1))) } as const;
    });
    await opened.tables.write(changes);
    const reads = (['get', 'view', 'visit', 'keys'] as const).map((method) =>
      context.mock.method(LmdbTables.prototype, method),
    );
    const tablesRead = () =>
      new Set(reads.flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0])));

    const kept = () => ({ state: initialNodeState, ring: undefined });
    await opened.writeSnapshot(join(folder, 'snapshot'), kept);
    assert.deepEqual([...tablesRead()], ['meta']);
    await opened.close();
  });
});
