import assert from 'node:assert/strict';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { until } from '../support/processes.ts';
import { settlesBeforeTimer } from '../support/runtime/timer-order.ts';
import { PeerNetwork } from './peer-network.ts';

describe('the proxied link from node a to node b', () => {
  let server: Server;
  let network: PeerNetwork;
  let socket: Socket;
  /** The bytes that b received, and the echo that a received. */
  let told = '';
  let answered = '';

  beforeEach(async () => {
    told = '';
    answered = '';
    server = createServer((accepted) => {
      accepted.on('error', () => undefined);
      accepted.on('data', (bytes) => {
        told += bytes.toString();
        accepted.write(bytes);
      });
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = server.address();
    assert.ok(typeof address === 'object' && address !== null);
    network = new PeerNetwork(
      new Map([
        ['a', 1],
        ['b', address.port],
      ]),
    );
    await network.listen();
    socket = await dial();
    await say('1');
    await until('the first answer', () => answered === '1');
  });
  afterEach(() => {
    socket.destroy();
    network.close();
    server.close();
  });

  const dial = async () => {
    const dialed = connect(network.port('a', 'b') ?? 0, '127.0.0.1');
    dialed.on('data', (bytes) => {
      answered += bytes.toString();
    });
    dialed.on('error', () => undefined);
    await new Promise<void>((resolve) => {
      dialed.once('connect', () => resolve());
      dialed.once('close', () => resolve());
    });
    return dialed;
  };
  const say = (text: string) => new Promise<void>((resolve) => socket.write(text, () => resolve()));
  /** Waits long enough for unblocked traffic to arrive. */
  const settle = async () => {
    const startMs = performance.now();
    await until('100 ms are over', () => performance.now() - startMs > 100);
  };

  it('buffers blocked inbound traffic and later delivers it in order', async () => {
    network.hold('b', 'in');
    await say('2');
    await say('3');
    await settle();
    assert.equal(told, '1');
    network.heal('b');
    await until('the answers', () => answered === '123');
  });

  it('delivers requests but not responses while the return path is blocked', async () => {
    for (const [node, direction] of [
      ['a', 'in'],
      ['b', 'out'],
    ] as const) {
      const before = answered;
      network.hold(node, direction);
      await say('x');
      await until('b has heard', () => told === `${before}x`);
      await settle();
      assert.equal(answered, before);
      network.heal(node);
      await until('the answer', () => answered === `${before}x`);
    }
  });

  it('also delays the close of a blocked connection', async () => {
    const closed = new Promise<void>((resolve) => {
      server.once('connection', (accepted: Socket) => accepted.once('close', () => resolve()));
    });
    const other = await dial();
    network.hold('a', 'both');
    other.end();
    let isClosed = false;
    void closed.then(() => {
      isClosed = true;
    });
    await settle();
    assert.equal(isClosed, false);
    network.heal('a');
    await closed;
  });

  it('leaks no connection that was opening or closing during a reset', async () => {
    for (let round = 0; round < 20; round++) {
      await dial();
      network.reset('b');
    }
    socket = await dial();
    network.hold('b', 'both');
    socket.end();
    await settle();
    network.heal('b');
    network.reset('b');
    const isSocket = (name: string) => name === 'TCPSocketWrap';
    await until('all are closed', () => !process.getActiveResourcesInfo().some(isSocket));
  });

  it('delays both directions until the fault ends', async () => {
    network.delay('b', 60);
    const answer = say('2').then(() => until('the answer', () => answered === '12'));
    assert.equal(await settlesBeforeTimer(answer, 110), false);
    network.heal('b');
    await say('3');
    await until('the next answer', () => answered === '123');
  });

  it('closes connections, rejects new ones and drops buffered data while refusing', async () => {
    network.hold('b', 'in');
    await say('2');
    const closed = closeOf(socket);
    network.refuse('b');
    await closed;
    const refused = await dial();
    await until('it is refused', () => refused.closed);
    network.heal('b');
    socket = await dial();
    await say('3');
    await until('the answer', () => answered === '13');
    assert.equal(told, '13');
  });
});

function closeOf(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.once('close', () => resolve()));
}
