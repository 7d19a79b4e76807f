import assert from 'node:assert/strict';
import { it } from 'node:test';
import { decodeCall, encodeCall } from '../../../../../src/server/api/workers/forwarded-request.ts';

it('a forwarded call round-trips with any authorization header', () => {
  const message = Buffer.from('message');
  // HTTP/2 allows bytes from 0x80 in headers, which Node.js decodes as Latin-1.
  for (const authorization of [undefined, 'Bearer 1', 'é'.repeat(40_000), 'x'.repeat(65_000)]) {
    const call = { method: 3, leftMs: 2_000, connection: 7, authorization, message };
    assert.deepEqual(decodeCall(encodeCall(call)), call);
  }
});
