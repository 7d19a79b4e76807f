/** Tests the time and memory limits on request bodies. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { PassThrough } from 'node:stream';
import { describe, it } from 'node:test';
import { Bodies } from '../../../../../../src/server/api/http/core/bodies.ts';
import { RequestQuota } from '../../../../../../src/server/api/request/request-quota.ts';
import { SimulatedHost, SimulatedTime } from '../../../../../support/simulated-time.ts';

const mebibyte = 1024 * 1024;

/** A request whose body the test supplies manually. */
function requestOf(headers = {}) {
  const body = new PassThrough({ highWaterMark: 2 * mebibyte });
  return {
    body,
    request: Object.assign(body, { headers, socket: {} }) as unknown as IncomingMessage,
  };
}

function setUp() {
  const time = new SimulatedTime();
  const bodies = new Bodies(new SimulatedHost(time), new RequestQuota());
  const read = (request: IncomingMessage) => bodies.read(request, mebibyte, () => undefined);
  return { time, read };
}

describe('a body', () => {
  it('times out after 30 s, and its connection closes soon after', async () => {
    const { time, read } = setUp();
    const { body, request } = requestOf();
    const reading = read(request);
    body.write('the beginning');
    await time.advance(29_999);
    const response = await time.settle(reading, 1);
    assert.ok(response !== undefined && 'status' in response);
    assert.equal(response.status, 408);
    assert.ok(!body.destroyed);
    await time.advance(5_000);
    assert.ok(body.destroyed);
  });

  it('is aborted if it is the oldest when uploads exceed 64 MiB', async () => {
    const { read } = setUp();
    const whole = Buffer.alloc(mebibyte);
    const slow = Array.from({ length: 64 }, () => requestOf());
    const readings = slow.map(({ request }) => read(request));
    for (const { body } of slow) {
      const arrived = new Promise((resolve) => body.once('data', resolve));
      body.write(whole);
      await arrived;
    }
    const late = requestOf();
    late.body.end('x');
    assert.deepEqual(await read(late.request), Buffer.from('x'));
    const refused = await readings[0];
    assert.ok(refused !== undefined && 'status' in refused);
    assert.equal(refused.status, 429);
    for (const { body } of slow) body.end();
    for (const reading of readings.slice(1)) assert.ok(Buffer.isBuffer(await reading));
  });

  it('is refused, and never returned, if its own last chunk aborts it', async () => {
    const quota = new RequestQuota();
    const bodies = new Bodies(new SimulatedHost(new SimulatedTime()), quota);
    const { body, request } = requestOf();
    const reading = bodies.read(request, mebibyte, () => undefined);
    const arrived = once(body, 'data');
    body.write('x');
    await arrived;
    const newer = { bytes: 0, giveUp: () => assert.fail('the quota has room') };
    quota.add(newer, 64 * mebibyte - 1);
    body.end('y');
    const refused = await reading;
    assert.ok(refused !== undefined && 'status' in refused);
    assert.equal(refused.status, 429);
    quota.add(newer, 1);
    assert.throws(() => quota.add(newer, 1), /has room/, 'the body was released only once');
  });

  it('gets no response if its sender disconnects', async () => {
    const { read } = setUp();
    const { body, request } = requestOf();
    const reading = read(request);
    body.destroy();
    assert.equal(await reading, undefined);
  });
});
