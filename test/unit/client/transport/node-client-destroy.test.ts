import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { it } from 'node:test';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';

it('a destroyed client ends its call to a node that never responds', async (context) => {
  const server = createServer().listen(0, '127.0.0.1');
  context.after(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const client = new NodeClient(`127.0.0.1:${port}`, { timeoutMs: 10_000 });
  const received = once(server, 'stream');
  const call = client.describeCluster();
  const [stream] = await received;
  stream.on('error', () => undefined);
  client.destroy();
  await assert.rejects(call, { code: /^(CONNECTION_FAILED|CANCELLED)$/ });
});
