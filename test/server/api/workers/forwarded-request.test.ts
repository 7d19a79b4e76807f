import assert from 'node:assert/strict';
import { it } from 'node:test';
import { decodeCall, encodeCall } from '../../../../src/server/api/workers/forwarded-request.ts';

it('a forwarded call arrives as it was, whatever a client may send as its authorization', () => {
  const message = Buffer.from('message');
  // HTTP/2 allows all bytes from 0x80 on in headers, of which Node.js makes one character each.
  for (const authorization of [undefined, 'Bearer 1', 'é'.repeat(40_000), 'x'.repeat(65_000)]) {
    const call = { method: 3, leftMs: 2_000, connection: 7, authorization, message };
    assert.deepEqual(decodeCall(encodeCall(call)), call);
  }
});
