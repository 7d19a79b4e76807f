import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import { it } from 'node:test';
import { RequestQuota } from '../../../../src/server/api/request/request-quota.ts';

it('refuses the oldest unfinished requests once their headers fill the quota', () => {
  const quota = new RequestQuota();
  const streams = Array.from({ length: 1_100 }, () => new EventEmitter() as ServerHttp2Stream);
  const refused: number[] = [];
  for (const [index, stream] of streams.entries()) {
    quota.watchHeaders(stream, ['', 'x'.repeat(64 * 1024)], () => refused.push(index));
    if (index < 74) stream.emit('end');
  }
  assert.deepEqual(refused, [74, 75]);
});
