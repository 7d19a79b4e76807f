import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, it, type TestContext } from 'node:test';
import { peerPreface } from '../../../../../src/server/api/detect-protocol.ts';
import { encodeRequestFrame } from '../../../../../src/server/peers/codecs/frame-codec.ts';
import type { RequestFrame } from '../../../../../src/server/peers/codecs/frames.ts';
import { withLength } from '../../../../../src/server/peers/transport/frame-reader.ts';
import { until } from '../../../../support/processes.ts';
import { SeededRandom } from '../../../../support/simulated-time.ts';
import { mutate } from '../../../../support/workloads/fuzzer.ts';
import { helloOf } from '../fake-streams.ts';
import { LinkFixture } from './link-fixture.ts';

const framed = (frame: RequestFrame) => withLength(encodeRequestFrame(frame));
const hello = framed({ kind: 'hello', hello: helloOf('a'), stream: 1n });
const ping = framed({ kind: 'ping', id: 1 });

async function open(context: TestContext, ...first: readonly Buffer[]) {
  const fixture = new LinkFixture(context);
  await fixture.listen();
  const socket = await fixture.rawSocket();
  socket.write(Buffer.concat(first));
  return { fixture, socket, isClosed: () => socket.readableEnded || socket.destroyed };
}

describe('a socket link on the peer port', () => {
  it('accepts a preface that arrives in parts', async (context) => {
    const { fixture, socket } = await open(context, peerPreface.subarray(0, 5));
    await until('the connection is accepted', () => fixture.time.pending > 0);
    socket.write(Buffer.concat([peerPreface.subarray(5), hello, ping]));
    await until('both frames arrive', () => fixture.accepted[0]?.frames.length === 2);
  });

  const silences = {
    'within the preface': [peerPreface.subarray(0, 5)],
    'after the preface': [peerPreface],
    'within a frame': [peerPreface, hello, ping.subarray(0, 5)],
  };
  for (const [when, bytes] of Object.entries(silences)) {
    it(`is closed if the caller stops ${when}`, async (context) => {
      const { fixture, isClosed } = await open(context, ...bytes);
      await fixture.advanceUntil('the connection closes', isClosed);
    });
  }

  const trickles = {
    'its hello': [peerPreface, Buffer.of(0, 1, 0, 0)],
    'bytes after a refusal': [peerPreface, hello, hello],
  };
  for (const [what, bytes] of Object.entries(trickles)) {
    it(`is closed if the caller trickles ${what}`, async (context) => {
      const { fixture, socket } = await open(context, ...bytes);
      await fixture.advanceUntil('the connection is reset', () => {
        socket.write('x');
        return socket.destroyed;
      });
    });
  }

  const invalid = {
    'a huge length': Buffer.of(255, 255, 255, 255),
    'an empty frame': Buffer.alloc(4),
    'a malformed frame': withLength(Buffer.of(255)),
  };
  for (const [what, bytes] of Object.entries(invalid)) {
    it(`is closed at once after ${what}`, async (context) => {
      const { fixture, isClosed } = await open(context, peerPreface, bytes, hello);
      await until('the connection closes', isClosed);
      assert.deepEqual(fixture.accepted[0]?.frames, []);
    });
  }

  it('survives mutated streams, and releases every session and timer', async (context) => {
    const { fixture, socket: first } = await open(context);
    first.end();
    const request = { operation: 'read-value', key: Buffer.from('key') } as const;
    const requests = framed({ kind: 'requests', requests: [{ id: 2, timeoutMs: 9, request }] });
    const valid = Buffer.concat([peerPreface, hello, ping, requests, ping]);
    for (let seed = 1; seed <= 300; seed++) {
      const socket = await fixture.rawSocket();
      socket.end(mutate(valid, new SeededRandom(seed)));
      await once(socket, 'close').catch(() => undefined);
    }
    await until('every connection is closed', () => fixture.time.pending === 0);
    assert.ok(fixture.accepted.every(({ reason }) => reason !== undefined));
    const frameCounts = new Set(fixture.accepted.map(({ frames }) => frames.length));
    assert.deepEqual([...frameCounts].sort(), [0, 1, 2, 3, 4]);
    assert.deepEqual(fixture.log, []);
    await fixture.connect(fixture.socketDialer());
  });
});
