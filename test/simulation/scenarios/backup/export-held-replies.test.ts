import assert from 'node:assert/strict';
import { it } from 'node:test';
import { linkBytesMax } from '../../../../src/base/limits.ts';
import { numberKey } from '../../../unit/model/samples.ts';
import { nodesWithViews, startCluster } from './export-setup.ts';

it('a replica that holds back too many bytes drops its view, and holds back no more', async () => {
  const valueBytes = 1_000_000;
  const cluster = await startCluster();
  await cluster.put('replica0', 7, 'x'.repeat(valueBytes), 'ALL');
  const { replica } = cluster.engine('replica0').parts;
  replica.handle([{ operation: 'open-view', round: 1n, key: new Uint8Array() }], () => undefined);
  assert.deepEqual(nodesWithViews(cluster), ['replica0']);
  const reads = Array(50).fill({ operation: 'read-value', key: numberKey(7) });
  let replies = 0;
  replica.handle(reads, () => replies++);
  assert.equal(reads.length - replies, Math.ceil(linkBytesMax / valueBytes));
  assert.deepEqual(nodesWithViews(cluster), []);
  await cluster.time.advance(0);
  assert.equal(replies, reads.length);
});
