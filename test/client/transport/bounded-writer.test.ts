import assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { describe, it } from 'node:test';
import { boundedWriter } from '../../../src/client/transport/bounded-writer.ts';
import { settlePromises } from '../../support/simulated-time.ts';

/** A writer on a stream that counts messages, like a gRPC stream, and sends when it is told to. */
function start() {
  const unsent: (() => void)[] = [];
  const stream = new Writable({ objectMode: true, write: (_, __, onSent) => unsent.push(onSent) });
  const state = { drains: 0 };
  const send = async () => {
    unsent.shift()?.();
    await settlePromises();
  };
  return { stream, state, send, write: boundedWriter(stream, () => state.drains++) };
}

describe('a bounded writer', () => {
  it('reports backpressure from 256 KiB until the buffer is empty', async () => {
    const { write, send, state } = start();
    const message = Buffer.alloc(128 * 1024);
    assert.deepEqual([write(message), write(message)], [true, false]);
    await send();
    assert.equal(state.drains, 0);
    await send();
    assert.deepEqual([state.drains, write(message)], [1, true]);
    await send();
    assert.equal(state.drains, 1);
  });

  it('keeps the limit of the stream on small messages', () => {
    const { stream, write } = start();
    let accepted = 1;
    while (write(Buffer.alloc(1))) accepted++;
    assert.equal(accepted, stream.writableHighWaterMark);
  });

  it('does not ask a destroyed stream for more', async () => {
    const { stream, write, send, state } = start();
    write(Buffer.alloc(1));
    write(Buffer.alloc(1024 * 1024));
    stream.destroy();
    await send();
    assert.equal(state.drains, 0);
  });
});
