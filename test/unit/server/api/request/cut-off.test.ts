import assert from 'node:assert/strict';
import type { Http2Stream } from 'node:http2';
import { it } from 'node:test';
import { silentLogger as logger } from '../../../../../src/runtime/logger.ts';
import { cutOff } from '../../../../../src/server/api/request/cut-off.ts';
import { fakeConnection } from '../../../../support/network/fake-connection.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

it('cutOff closes only the connections on which it cannot reset the stream', async () => {
  const time = new SimulatedTime();
  const closed: string[] = [];
  const named = (name: string) => fakeConnection({ close: () => closed.push(name) });
  let resets = 0;
  const close = (): void => void resets++;
  const stream = (destroyed: boolean) => ({ close, destroyed }) as Http2Stream;
  cutOff({ clock: new SimulatedHost(time), logger }, [
    { connection: named('reset'), http2Stream: stream(true) },
    { connection: named('blocked'), http2Stream: stream(false) },
    { connection: named('HTTP/1.1') },
  ]);
  assert.deepEqual(closed, ['HTTP/1.1']);
  assert.equal(resets, 0, 'the caller may be inside an HTTP/2 callback');
  await time.advance(1_000);
  assert.deepEqual(closed, ['HTTP/1.1', 'blocked']);
  assert.equal(resets, 2);
});
