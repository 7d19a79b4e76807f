import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import { it } from 'node:test';
import { copyInterval } from '../../../../../src/base/churn-map.ts';
import { requestBytesInFlightMax } from '../../../../../src/base/limits.ts';
import { RequestQuota } from '../../../../../src/server/api/request/request-quota.ts';

it('admits 64 MiB of headers of unfinished requests, and small headers regardless', () => {
  const quota = new RequestQuota();
  const admit = (bytes: number, stream = new EventEmitter()) =>
    quota.admitHeaders(stream as ServerHttp2Stream, ['', 'x'.repeat(bytes)]);
  const first = new EventEmitter();
  assert.ok(admit(64 * 1024, first));
  for (let count = 1; count < 1_024; count++) assert.ok(admit(64 * 1024));
  assert.deepEqual([admit(64 * 1024), admit(1_000)], [false, true]);
  for (const event of ['end', 'close']) first.emit(event);
  assert.deepEqual([admit(64 * 1024), admit(64 * 1024)], [true, false]);
});

it('gives up the oldest uploads in order, however many must make room', () => {
  const quota = new RequestQuota();
  const ids = Array.from({ length: 4 * copyInterval }, (_, id) => id);
  const givenUp: number[] = [];
  for (const id of ids) quota.add({ bytes: 0, giveUp: () => givenUp.push(id) }, 1);
  quota.add({ bytes: 0, giveUp: assert.fail }, requestBytesInFlightMax - 1);
  assert.deepEqual(givenUp, ids.slice(0, -1));
});
