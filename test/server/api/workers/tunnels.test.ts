import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { it } from 'node:test';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { TunnelPort } from '../../../../src/server/api/workers/tunnel-port.ts';
import { Tunnels } from '../../../../src/server/api/workers/tunnels.ts';

it('a worker survives a client that disconnects before 100 Continue', async () => {
  const engine = createServer();
  const components = { clock: new SystemClock(), random: new SystemRandom() };
  const port = new TunnelPort(components, (socket) => {
    // As in ClientListener; a half-open socket would keep the process alive.
    socket.allowHalfOpen = false;
    engine.emit('connection', socket);
  });
  const tunnels = new Tunnels(await port.listen(), () => ({ connection: 1, proof: undefined }));
  const worker = createServer().on('stream', (stream, headers) =>
    tunnels.proxyStream(stream, headers),
  );
  await once(worker.listen(0, '127.0.0.1'), 'listening');
  const client = connect(`http://127.0.0.1:${(worker.address() as AddressInfo).port}`);
  const ask = () => client.request({ ':method': 'PUT', ':path': '/', expect: '100-continue' });

  const arrived = once(worker, 'stream');
  ask().on('error', () => undefined);
  const [passed] = (await once(engine, 'stream')) as [ServerHttp2Stream];
  const [left] = (await arrived) as [ServerHttp2Stream];
  // A stream is briefly in this state after a disconnect, until its data is consumed.
  Object.defineProperty(left, 'closed', { value: true, configurable: true });
  passed.additionalHeaders({ ':status': 100 });

  const staying = ask();
  const [next] = (await once(engine, 'stream')) as [ServerHttp2Stream];
  next.additionalHeaders({ ':status': 100 });
  await once(staying, 'continue');
  next.respond({ ':status': 204 }, { endStream: true });
  const [headers] = await once(staying, 'response');
  assert.equal(headers[':status'], 204);
  // Node cannot tear down a stream that only pretends to be closed.
  Reflect.deleteProperty(left, 'closed');
  client.destroy();
  worker.close();
  engine.close();
  port.close();
});
