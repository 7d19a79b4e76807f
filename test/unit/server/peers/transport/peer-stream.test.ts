import assert from 'node:assert/strict';
import { createServer } from 'node:http2';
import { describe, it } from 'node:test';
import { GrpcDialer } from '../../../../../src/server/peers/transport/peer-stream.ts';

describe('GrpcDialer', () => {
  it('reports a refused connection concisely', async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = server.address();
    assert.ok(typeof address === 'object' && address !== null);
    await new Promise((resolve) => server.close(resolve));
    const dialer = new GrpcDialer(() => `127.0.0.1:${address.port}`);
    const reason = await new Promise<string>((resolve) => {
      dialer.dial({
        onFrame: () => undefined,
        onDrain: () => undefined,
        onClosed: resolve,
      });
    });
    assert.equal(reason, 'connection refused');
  });
});
