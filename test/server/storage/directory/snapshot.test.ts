import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { DataDirectory } from '../../../../src/server/storage/directory/data-directory.ts';
import { encodeRecord } from '../../../../src/server/storage/records/record-format.ts';
import { initialNodeState } from '../../../../src/server/storage/state/node-state.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';
import { temporaryFolder } from '../../../support/processes.ts';

const components = { clock: new SystemClock(), random: new SystemRandom() };
const records = 150_000;

describe('a snapshot', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);

  it('does not block the node, regardless of the number of records', async () => {
    const options = { clusterName: 'quorate', node: 'replica0', rebuild: false };
    const opened = await DataDirectory.open(components, join(folder, 'data'), options);
    const changes = Array.from({ length: records }, (_, index) => {
      const key = Buffer.from(`key ${index}`);
      return { table: 'data', key, value: encodeRecord(key, textRecord(versionAt(1))) } as const;
    });
    await opened.tables.write(changes);
    let beganMs = performance.now();
    let seen = 0;
    opened.tables.scan('data', new Uint8Array(), () => ++seen > 0);
    const readingMs = performance.now() - beganMs;
    assert.equal(seen, records);

    let longestMs = 0;
    let isOver = false;
    const turn = () => {
      longestMs = Math.max(longestMs, performance.now() - beganMs);
      beganMs = performance.now();
      if (!isOver) setImmediate(turn);
    };
    beganMs = performance.now();
    setImmediate(turn);
    const kept = () => ({ state: initialNodeState, ring: undefined });
    await opened.writeSnapshot(join(folder, 'snapshot'), kept);
    isOver = true;
    await opened.close();
    assert.ok(longestMs < readingMs, `${longestMs} ms; all is read in ${readingMs} ms`);
  });
});
