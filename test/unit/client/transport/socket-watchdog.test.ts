import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { describe, it } from 'node:test';
import { SocketWatchdog } from '../../../../src/client/transport/socket-watchdog.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

function watchedCall() {
  const time = new SimulatedTime();
  const host = new SimulatedHost(time);
  const socket = {
    bytesRead: 0,
    isDestroyed: false,
    destroy: (): void => {
      socket.isDestroyed = true;
    },
  };
  const call = new EventEmitter();
  const watchdog = new SocketWatchdog(host);
  watchdog.attach(socket);
  watchdog.watch(call);
  return { time, host, socket, call };
}

describe('the socket watchdog', () => {
  it('keeps a slow connection, and closes it within 13 s of its last byte', async () => {
    const { time, socket } = watchedCall();
    for (let round = 0; round < 10; round++) {
      await time.advance(11_900);
      socket.bytesRead++;
    }
    assert.equal(socket.isDestroyed, false);
    await time.advance(13_000);
    assert.equal(socket.isDestroyed, true);
  });

  it('does not count a pause of its own process', async () => {
    const { time, host, socket } = watchedCall();
    host.pause();
    await time.advance(60_000);
    host.resume();
    await time.advance(3_000);
    assert.equal(socket.isDestroyed, false);
  });

  it('keeps a connection without calls, which is not pinged', async () => {
    const { time, socket, call } = watchedCall();
    call.emit('status');
    await time.advance(60_000);
    assert.equal(socket.isDestroyed, false);
  });
});
