import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { it } from 'node:test';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { TunnelPort } from '../../../../../src/server/api/workers/tunnel-port.ts';
import type { TunnelHeader } from '../../../../../src/server/api/workers/worker-messages.ts';

it('the tunnel port accepts only connections with the shared secret', async () => {
  const passed: string[] = [];
  const components = { clock: new SystemClock(), random: new SystemRandom() };
  const tunnels = new TunnelPort(components, (socket, { connection }) => {
    passed.push(`connection ${connection.id}`);
    socket.pipe(socket);
  });
  const { port, secret } = await tunnels.listen();
  const say = async (words: string) => {
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    socket.on('error', () => undefined).end(words);
    return text(socket).catch(() => '');
  };
  const connection = { id: 3, peer: '127.0.0.1:1', proof: undefined };
  const head = { workerId: 0, connection, protocol: 'http1' } as const;
  const lineOf = (known: string) =>
    `${JSON.stringify({ secret: known, ...head } satisfies TunnelHeader)}\n`;
  for (const stranger of [
    'GET / HTTP/1.1\r\n\r\n',
    lineOf('guess'),
    'x'.repeat(10_000),
    'null\n',
  ]) {
    assert.equal(await say(`${stranger}hello`), '');
  }
  assert.deepEqual(passed, []);
  assert.equal(await say(`${lineOf(secret)}hello`), 'hello');
  assert.deepEqual(passed, ['connection 3']);
  tunnels.close();
});
