import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import type { Http2Session } from 'node:http2';
import { it } from 'node:test';
import { Http2Keepalive } from '../../../../src/server/api/http2-keepalive.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

for (const delayMs of [8_000, 18_000, 60_000]) {
  it(`pings every 10 s although a slow upload delays each acknowledgement by ${delayMs} ms`, async () => {
    const time = new SimulatedTime();
    const startMs = time.nowMs;
    const pingsMs: number[] = [];
    const socket = {
      bytesWritten: 0,
      get bytesRead() {
        return time.nowMs;
      },
    };
    const ping = (onAcknowledged: (error: null) => void) => {
      pingsMs.push(time.nowMs - startMs);
      time.at(time.nowMs + delayMs, () => onAcknowledged(null));
    };
    const session = Object.assign(new EventEmitter(), { socket, ping });
    new Http2Keepalive(new SimulatedHost(time), session as unknown as Http2Session);
    await time.advance(35_000);
    assert.deepEqual(pingsMs, [10_000, 20_000, 30_000]);
  });
}
