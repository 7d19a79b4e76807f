/** LockService over real transports. Its protocol is tested in test/simulation/scenarios. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { streamsPerConnectionMax } from '../../../src/base/limits.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { LockConnection } from '../../support/network/lock-connection.ts';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';

let cluster: ProcessCluster;
before(async () => {
  cluster = await startCluster({ nodes: 3, isDurable: true, args: ['--workers=1'] });
});
after(() => cluster.stop());

async function grpc(method: string, request: object, target = cluster.address('replica0')) {
  const name = `quorate.v1.LockService/${method}`;
  const responses: Record<string, string | boolean>[] = [];
  for await (const response of callInJson(name, request, { target, timeoutMs: 20_000 }))
    responses.push(response as never);
  assert.equal(responses.length, 1);
  return responses[0] ?? {};
}

async function connect(method: string, request: object, signal?: AbortSignal) {
  const isStream = method === 'Acquire';
  const json = Buffer.from(JSON.stringify(request));
  const url = `http://${cluster.address('replica1')}/quorate.v1.LockService/${method}`;
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': isStream ? 'application/connect+json' : 'application/json' },
    body: isStream ? envelope(json) : json,
    signal: signal ?? null,
  });
  const body = Buffer.from(await response.arrayBuffer());
  return JSON.parse(String(isStream ? body.subarray(5, 5 + body.readUInt32BE(1)) : body));
}

const hasWaiters = async (name: string) =>
  (await cluster.client('replica2').get(`lock:${name}#quorate-waiters`)).value !== undefined;

for (const hasWorkers of [false, true]) {
  describe(`one connection to a node ${hasWorkers ? 'with' : 'without'} workers`, () => {
    let single: TestCluster | undefined;
    before(async () => {
      if (!hasWorkers) single = await TestCluster.start({ nodes: 1 });
    });
    after(() => single?.stop());
    const address = () => single?.address('replica0') ?? cluster.address('replica1');

    for (const protocol of ['grpc', 'connect'] as const) {
      it(`keeps its streams for other calls beside ${protocol} waiters`, async (t) => {
        const connection = await LockConnection.open(address());
        t.after(() => connection.close());
        const lease = await connection.acquire(protocol);
        assert.equal(connection.streamsMax, streamsPerConnectionMax);
        for (let count = 0; count < 40; count++) connection.watch();
        const waiters = streamsPerConnectionMax + 10;
        for (let count = 0; count < waiters; count++) connection.wait(protocol, protocol);
        await until(
          'no waiter counts against the limit',
          () => connection.streamsMax >= streamsPerConnectionMax + waiters,
        );
        assert.equal(await connection.release(lease), true);
        assert.deepEqual(connection.refusals, []);
      });
    }
  });
}

describe('LockService', () => {
  it('passes a lock between gRPC and Connect, and counts the calls', async () => {
    const first = await grpc('Acquire', { name: 'shared/ü', ttl: '20s' });
    const { value } = await cluster.client('replica2').get('lock:shared/ü');
    assert.match(JSON.stringify(value), /"holder":"127\.0\.0\.1:\d+:[0-9a-f]{32}"/);
    const busy = await connect('Acquire', { name: 'shared/ü', no_wait: true });
    assert.deepEqual(busy, { acquired: false });
    const waiting = connect('Acquire', { name: 'shared/ü' });
    const { lease } = first;
    assert.deepEqual(await connect('Renew', { lease }), { held: true, validFor: '17.500s' });
    assert.deepEqual(await connect('Release', { lease }), { released: true });
    const second = await waiting;
    assert.ok(second.token > String(first['token']));
    assert.deepEqual(await grpc('Renew', { lease }), { held: false });
    assert.deepEqual(await grpc('Release', { lease }), { released: false });
    assert.deepEqual(await grpc('Release', { lease: second.lease }), { released: true });
    const metrics = await (await fetch(`http://${cluster.address('replica0')}/metrics`)).text();
    assert.match(metrics, /^quorate_requests_total{method="Acquire",.*outcome="OK"} 1$/m);
  });

  it('removes a waiter whose HTTP connection closes', async () => {
    await grpc('Acquire', { name: 'abandoned' });
    const cancel = new AbortController();
    const waiting = connect('Acquire', { name: 'abandoned' }, cancel.signal);
    await until('it has a ticket', () => hasWaiters('abandoned'));
    cancel.abort();
    await assert.rejects(waiting);
    await until('the ticket is gone', async () => !(await hasWaiters('abandoned')));
  });

  it("times out a wait before the client's deadline without counting a failure", async () => {
    await grpc('Acquire', { name: 'late' });
    const options = { target: cluster.address('replica2'), timeoutMs: 600 };
    const messages = new Set<string>();
    // On a stalled machine the caller's own timer can fire first.
    for (let count = 0; count < 4; count++) {
      const call = callInJson('quorate.v1.LockService/Acquire', { name: 'late' }, options);
      await call[Symbol.asyncIterator]()
        .next()
        .then(
          () => assert.fail(),
          ({ message }) => messages.add(message),
        );
    }
    assert.ok(messages.has('the deadline passed while waiting'), [...messages].join());
    const metrics = await (await fetch(`http://${options.target}/metrics`)).text();
    assert.match(metrics, /^quorate_failed_requests_total{method="Acquire"} 0$/m);
  });

  it('names the invalid field of an Acquire', async () => {
    for (const [request, field] of [
      [{ name: '' }, 'name'],
      [{ name: 'ü'.repeat(501) }, 'name'],
      [{ name: 'a#quorate-waiters' }, 'name'],
      [{ kind: 3 }, 'kind'],
      [{ ttl: '1.999s' }, 'ttl'],
      [{ ttl: '3601s' }, 'ttl'],
      [{ ttl: '-5s' }, 'ttl'],
      [{ firstTtl: '1.999s' }, 'first_ttl'],
      [{ firstTtl: '0s' }, 'first_ttl'],
      [{ label: 'x'.repeat(257) }, 'label'],
      [{ waiter_id: 'x'.repeat(65) }, 'waiter_id'],
    ] as const) {
      const details = { field, mayHaveApplied: false };
      await assert.rejects(grpc('Acquire', { name: 'a', ...request }), { details });
    }
  });

  it('accepts the longest name and label', async () => {
    const request = { name: '\u0001'.repeat(1_000), label: '\u0001'.repeat(256), ttl: '3600s' };
    const { lease } = await grpc('Acquire', request);
    assert.deepEqual(await grpc('Release', { lease }), { released: true });
  });

  it('rejects a malformed lease, and one of another cluster', async (t) => {
    const other = await TestCluster.start({ nodes: 1 });
    t.after(() => other.stop());
    const foreign = await grpc('Acquire', { name: 'checked' }, other.address('replica0'));
    const { lease, token } = await grpc('Acquire', { name: 'checked' });
    const text = String(lease);
    for (const method of ['Renew', 'Release']) {
      for (const [given, message] of [
        [foreign['lease'], /issued by cluster \w+, but this is/],
        ['', /lease is empty/],
        [token, /malformed/],
        [text.slice(0, -1), /malformed/],
        [`${text.slice(0, 20)}${text[20] === 'A' ? 'B' : 'A'}${text.slice(21)}`, /malformed/],
      ] as const)
        await assert.rejects(grpc(method, { lease: given }), { code: 'INVALID_ARGUMENT', message });
    }
    assert.deepEqual(await grpc('Release', { lease }), { released: true });
  });

  it('rejects the waiters of a stopping node and removes their tickets', async () => {
    const { lease } = await grpc('Acquire', { name: 'drained' });
    const refused = assert.rejects(grpc('Acquire', { name: 'drained' }), {
      code: 'NODE_NOT_READY',
    });
    await until('it has a ticket', () => hasWaiters('drained'));
    await cluster.stopNode('replica0');
    await refused;
    assert.equal(await hasWaiters('drained'), false);
    assert.deepEqual(await connect('Release', { lease }), { released: true });
  });
});
