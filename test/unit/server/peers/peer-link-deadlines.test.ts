import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { PeerLink } from '../../../../src/server/peers/peer-link.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';
import { FakeDialer, helloOf, quietLink, welcomeOf } from './fake-streams.ts';

function up() {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const dialer = new FakeDialer(() => time.nowMs);
  const events: string[] = [];
  const options = quietLink(dialer);
  const listener = {
    ...options.listener,
    onLive: () => void events.push('live'),
    onNotLive: () => void events.push('not live'),
  };
  const link = new PeerLink(contextOf(clock), { ...options, listener });
  link.start();
  dialer.answer(welcomeOf(helloOf('b')));
  return { time, clock, dialer, link, events };
}
const store = { operation: 'store', key: numberKey(1), record: textRecord(versionAt(1)) } as const;

describe('PeerLink with a delay between queueing and sending', () => {
  it('sends no store after its deadline when the channel drains late', async () => {
    const { time, dialer, link } = up();
    const { channel, handlers } = dialer.stream;
    channel.hasCapacity = false;
    const replies: unknown[] = [];
    link.send(store, time.nowMs + 5_000, (r) => replies.push(r));
    await time.advance(0);
    link.send(store, time.nowMs + 700, (r) => replies.push(r));
    await time.advance(900);
    channel.take('requests');
    channel.hasCapacity = true;
    handlers.onDrain();
    assert.deepEqual(channel.take('requests'), []);
  });

  it('computes the remaining timeout at send time', async () => {
    const { time, dialer, link } = up();
    const { channel, handlers } = dialer.stream;
    channel.hasCapacity = false;
    link.send(store, time.nowMs + 5_000, () => undefined);
    await time.advance(0);
    link.send(store, time.nowMs + 1_000, () => undefined);
    await time.advance(900);
    channel.take('requests');
    handlers.onDrain();
    assert.ok((channel.take('requests')[0]?.requests[0]?.timeoutMs ?? 0) <= 100);
  });

  it('sends no store after its deadline when the process was paused before the flush', async () => {
    const { time, clock, dialer, link } = up();
    link.send(store, time.nowMs + 700, () => undefined);
    clock.pause();
    await time.advance(900);
    clock.resume();
    await time.advance(0);
    assert.deepEqual(dialer.stream.channel.take('requests'), []);
  });

  it('reports a peer as live again after 1.9 s of silence', async () => {
    const { time, dialer, link, events } = up();
    await time.advance(100);
    dialer.pong();
    await time.advance(1_890);
    const wasLive = link.isLive();
    dialer.pong();
    assert.equal(wasLive, false);
    assert.deepEqual(events, ['live', 'not live', 'live']);
  });
});
