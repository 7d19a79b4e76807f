import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { it } from 'node:test';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { TunnelPort } from '../../../../src/server/api/workers/tunnel-port.ts';
import { Tunnels } from '../../../../src/server/api/workers/tunnels.ts';

it('a door outlives a client that leaves before it is told to send its body', async () => {
  const engine = createServer();
  const components = { clock: new SystemClock(), random: new SystemRandom() };
  const port = new TunnelPort(components, (socket) => engine.emit('connection', socket));
  const tunnels = new Tunnels(await port.listen(), () => ({ connection: 1, proof: undefined }));
  const door = createServer().on('stream', (stream, headers) =>
    tunnels.takeStream(stream, headers),
  );
  await once(door.listen(0, '127.0.0.1'), 'listening');
  const client = connect(`http://127.0.0.1:${(door.address() as AddressInfo).port}`);
  const ask = () => client.request({ ':method': 'PUT', ':path': '/', expect: '100-continue' });

  const arrived = once(door, 'stream');
  ask().on('error', () => undefined);
  const [passed] = (await once(engine, 'stream')) as [ServerHttp2Stream];
  const [left] = (await arrived) as [ServerHttp2Stream];
  // So it is for a moment after the client has left, until all is over that it had sent.
  Object.defineProperty(left, 'closed', { value: true });
  passed.additionalHeaders({ ':status': 100 });

  const staying = ask();
  const [next] = (await once(engine, 'stream')) as [ServerHttp2Stream];
  next.additionalHeaders({ ':status': 100 });
  await once(staying, 'continue');
  next.respond({ ':status': 204 }, { endStream: true });
  const [headers] = await once(staying, 'response');
  assert.equal(headers[':status'], 204);
  client.destroy();
  door.close();
  engine.close();
  port.close();
});
