import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { describe, it } from 'node:test';
import { renewStreamTable } from '../../../../src/server/api/renew-stream-table.ts';

describe('renewStreamTable', () => {
  it('finds the table, and the session still tracks a stream opened before a renewal', async (t) => {
    const server = createServer().listen(0, '127.0.0.1');
    t.after(() => server.close());
    let isFound = false;
    let held: ServerHttp2Stream | undefined;
    server.on('session', (session) => {
      isFound = renewStreamTable(session);
    });
    server.on('stream', (stream: ServerHttp2Stream) => {
      if (held === undefined) held = stream;
      else stream.respond({}, { endStream: true });
    });
    await once(server, 'listening');
    const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    t.after(() => client.destroy());
    client.request().on('error', () => undefined);
    for (let call = 0; call < 200; call++) await once(client.request().resume(), 'close');
    assert.equal(isFound, true);
    assert.equal(held?.destroyed, false);
    held?.session?.destroy();
    assert.equal(held?.destroyed, true);
  });
});
