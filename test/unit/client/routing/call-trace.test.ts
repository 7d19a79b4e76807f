import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { after, before, describe, it, type TestContext } from 'node:test';
import { inspect } from 'node:util';
import {
  type AttemptErrorEvent,
  type CallEndEvent,
  type CallStartEvent,
  json,
  type QuorateClient,
} from '../../../../src/client/index.ts';
import { CallTrace } from '../../../../src/client/routing/call-trace.ts';
import type { Clock } from '../../../../src/runtime/clock.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

function record<Event>(context: TestContext, name: string): Event[] {
  const events: Event[] = [];
  const listener = (event: unknown) => events.push(event as Event);
  subscribe(name, listener);
  context.after(() => unsubscribe(name, listener));
  return events;
}

describe('client diagnostics events', () => {
  let cluster: TestCluster;
  let client: QuorateClient;
  before(async () => {
    cluster = await TestCluster.start({ nodes: 3 });
    client = await cluster.connect({ timeoutMs: 20_000 });
  });
  after(() => cluster.stop());

  it('creates no trace and reads no clock without subscribers', () => {
    assert.equal(CallTrace.start({} as Clock, 'get', 'ONE'), undefined);
  });

  it('publishes one start and one end for each kind of call', async (context) => {
    const starts = record<CallStartEvent>(context, 'quorate:call:start');
    const ends = record<CallEndEvent>(context, 'quorate:call:end');
    await client.put('a', '1', { consistency: 'ALL' });
    await client.get('a', { consistency: 'ONE' });
    await client.increment('a');
    for await (const { key } of client.list({ prefix: 'a' })) assert.equal(key, 'a');
    for await (const _change of client.watch({ key: 'a', includeCurrent: true })) break;
    await client.delete('a');

    assert.deepEqual(
      ends.map(({ call }) => `${call.operation} ${call.consistency}`),
      ['put ALL', 'get ONE', 'increment QUORUM', 'list QUORUM', 'watch undefined', 'delete QUORUM'],
    );
    assert.equal(starts.length, ends.length);
    for (const [index, { call, address, durationMs, error }] of ends.entries()) {
      assert.equal(call, starts[index]?.call);
      assert.ok(cluster.nodes.some((node) => cluster.address(node) === address));
      assert.ok(durationMs > 0);
      assert.equal(error, undefined);
    }
  });

  it('reports expire as a put', async (context) => {
    await client.put('expiring', '1');
    const ends = record<CallEndEvent>(context, 'quorate:call:end');
    await client.expire('expiring', 60_000);
    assert.deepEqual(
      ends.map(({ call }) => call.operation),
      ['put'],
    );
  });

  it('reports errors without keys or values', async (context) => {
    const failures = record<AttemptErrorEvent>(context, 'quorate:attempt:error');
    const ends = record<CallEndEvent>(context, 'quorate:call:end');
    await client.put('secret-key', 'secret-value');
    await assert.rejects(client.increment('secret-key'));
    await assert.rejects(client.view(json()).get('secret-key'));

    const codes = ends.map(({ error }) => error?.code);
    assert.deepEqual(codes, [undefined, 'NOT_A_NUMBER', 'INVALID_VALUE']);
    assert.doesNotMatch(inspect([failures, ends], { depth: 10, showHidden: true }), /secret/);
  });

  it('ends calls that are cancelled before they are sent', async (context) => {
    const ends = record<CallEndEvent>(context, 'quorate:call:end');
    const signal = AbortSignal.abort();
    await assert.rejects(client.put('a', '1', { signal }));
    await assert.rejects(client.list({}, { signal })[Symbol.asyncIterator]().next());

    const cancelled = [undefined, { code: 'CANCELLED', mayHaveApplied: false }];
    assert.deepEqual(
      ends.map(({ address, error }) => [address, error]),
      [cancelled, cancelled],
    );
  });

  it('reports the failed node and the uncertain outcome of a lost write', async (context) => {
    const pinned = await cluster.connect({ coordinator: 'replica0', timeoutMs: 20_000 });
    await pinned.get('a');
    await cluster.pause('replica0');
    const failures = record<AttemptErrorEvent>(context, 'quorate:attempt:error');
    const ends = record<CallEndEvent>(context, 'quorate:call:end');
    const rejected = assert.rejects(pinned.put('a', '2'));
    // The client flushes queued calls once per event loop iteration.
    await new Promise(setImmediate);
    await cluster.kill('replica0');
    await rejected;

    const error = { code: 'CONNECTION_FAILED', mayHaveApplied: true };
    assert.deepEqual(failures, [
      { call: ends[0]?.call, address: cluster.address('replica0'), error },
    ]);
    assert.deepEqual(ends[0]?.error, error);
  });
});
