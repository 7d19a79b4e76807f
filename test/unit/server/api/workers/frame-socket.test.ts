import assert from 'node:assert/strict';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { after, before, describe, it } from 'node:test';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { FrameSocket, frameKinds } from '../../../../../src/server/api/workers/frame-socket.ts';
import { until } from '../../../../support/processes.ts';

describe('frames between the engine and a worker', () => {
  const clock = new SystemClock();
  const server = createServer();
  const sockets: Socket[] = [];
  let near: FrameSocket;
  let raw: Socket;
  const come: (readonly [kind: number, number: number, body: string])[] = [];

  before(async () => {
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const accepted = new Promise<Socket>((resolve) => server.once('connection', resolve));
    raw = connect((server.address() as AddressInfo).port, '127.0.0.1');
    const far = await accepted;
    sockets.push(raw, far);
    near = new FrameSocket(raw, clock, () => undefined);
    new FrameSocket(far, clock, (kind, number, body) => come.push([kind, number, String(body)]));
  });
  after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });

  it('survive any chunking and carry large ids', async () => {
    const sent = [
      [frameKinds.call, 2 ** 40, 'one'],
      [frameKinds.done, 0, ''],
      [frameKinds.response, 7, 'x'.repeat(300_000)],
    ] as const;
    const pieces: Buffer[] = [];
    const write = raw.write;
    raw.write = (bytes: Uint8Array | string, onWritten?: unknown) => {
      if (typeof onWritten === 'function') onWritten();
      return pieces.push(Buffer.from(bytes)) > 0;
    };
    for (const [kind, number, body] of sent) near.send(kind, number, Buffer.from(body));
    await until('the short ones are written too', () => pieces.length === 3);
    raw.write = write;
    // The large frame is written immediately, the others at the end of the turn.
    const bytes = Buffer.concat(pieces);
    for (let start = 0, size = 1; start < bytes.length; start += size, size *= 3) {
      await new Promise((resolve) => raw.write(bytes.subarray(start, start + size), resolve));
    }
    await until('all have come', () => come.length === sent.length);
    assert.deepEqual(come, [sent[2], sent[0], sent[1]]);
  });

  it('let small responses overtake large ones', async () => {
    come.length = 0;
    const long = Buffer.alloc(1024 * 1024);
    for (let number = 0; number < 50; number++) near.send(frameKinds.response, number, long);
    near.send(frameKinds.response, 50, Buffer.from('short'));
    await until('all have come', () => come.length === 51);
    const place = come.findIndex(([, number]) => number === 50);
    assert.ok(place < 25, `the short one came after ${place} long ones`);
  });
});
