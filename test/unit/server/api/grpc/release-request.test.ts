import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import type { Http2Stream } from 'node:http2';
import { it } from 'node:test';
import { releaseRequest } from '../../../../../src/server/api/grpc/release-request.ts';
import type { RequestQuota } from '../../../../../src/server/api/request/request-quota.ts';
import { isRetained, renewPool } from '../../../../support/runtime/retained-bytes.ts';

it('an open gRPC stream retains no block of the buffer pool for the head of its request', async () => {
  const stream = new EventEmitter();
  releaseRequest(stream as Http2Stream, {} as RequestQuota, () => assert.fail());
  const block = renewPool();
  stream.emit('data', Buffer.alloc(5));
  renewPool();
  assert.equal(await isRetained(block), false);
  assert.equal(stream.listenerCount('data'), 1);
});
