/** Many locks at once, and many waiters for one lock. */
import assert from 'node:assert/strict';
import {
  AcquireRequest,
  AcquireResponse,
  ReleaseRequest,
  ReleaseResponse,
  RenewRequest,
  RenewResponse,
} from '../../../generated/quorate/v1/lock.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { grpc, http, type RawRequest } from '../limits/clients.ts';
import { times } from '../limits/dataset.ts';
import { assertCount, assertEach, keysOf } from './inputs.ts';
import {
  clientProbe,
  commandProbe,
  grpcProbe,
  httpProbe,
  type ProbeScope,
  type Suite,
} from './probe.ts';
import { perStream } from './watch-probes.ts';

const locks = { dimension: 'locks', usual: 100 } as const;
const waiters = { dimension: 'waiters', usual: 30 } as const;
const held = { ...locks, prepare: hold } as const;
/** The length of a gRPC message's prefix. */
const prefixBytes = 5;

/** Acquires a lock for each name at once, and calls `use` with each lease and its connection. */
async function acquireAll(
  scope: ProbeScope,
  names: readonly string[],
  use: (lease: string, call: (request: RawRequest) => Promise<Buffer>) => unknown,
): Promise<void> {
  const senderAt = perStream(names.length, () => scope.stage.sender(scope));
  const acquire = async (name: string, index: number) => {
    const send = await senderAt(index);
    const call = async (request: RawRequest) => (await send(request)).subarray(prefixBytes);
    const request = AcquireRequest.fromPartial({ name, ttl: { seconds: 600n } });
    const grant = AcquireResponse.decode(
      await call(grpc(methods.acquire, AcquireRequest, request)),
    );
    assert.ok(grant.acquired);
    await use(grant.lease, call);
  };
  await Promise.all(names.map(acquire));
}

function hold(scope: ProbeScope): Promise<void> {
  return acquireAll(scope, keysOf(scope), () => undefined);
}

function takeTurns(scope: ProbeScope, names: readonly string[]): Promise<void> {
  return acquireAll(scope, names, async (lease, call) => {
    const renewed = await call(grpc(methods.renew, RenewRequest, { lease }));
    const released = await call(grpc(methods.release, ReleaseRequest, { lease }));
    assert.ok(RenewResponse.decode(renewed).held && ReleaseResponse.decode(released).released);
  });
}

const clientCalls = [
  clientProbe('lock', locks, ({ client, ...input }) =>
    assertEach(input, 'done', (name) => client.lock(name, () => 'done')),
  ),
  clientProbe('lock', waiters, ({ client, ...input }) =>
    assertEach(input, 'done', () => client.lock(input.prefix, () => 'done')),
  ),
  clientProbe('tryLock, runOnce, claim', { ...locks, usual: 50 }, ({ client, ...input }) =>
    assertEach(input, [true, true, true], async (name) => [
      (await client.tryLock(name, () => 'done')).ran,
      (await client.runOnce(name, () => 'done')).ran,
      (await client.claim(name, () => 'done')).done,
    ]),
  ),
  clientProbe('lead', locks, async ({ client, ...input }) => {
    let terms = 0;
    await assertEach(input, undefined, (name) => client.lead(name, () => void terms++));
    assert.equal(terms, input.size);
  }),
  clientProbe('lead', { ...waiters, usual: 10 }, async ({ client, ...input }) => {
    let terms = 0;
    await assertEach(input, undefined, () => client.lead(input.prefix, () => void terms++));
    assert.equal(terms, input.size);
  }),
  clientProbe('register, close', { ...locks, dimension: 'keys' }, async (scope) => {
    const other = await scope.connect();
    await Promise.all(keysOf(scope).map((key) => other.register(key, 'up', { ttlMs: 60_000 })));
    await other.close();
    await assertEach(scope, false, (key) => scope.client.exists(key));
  }),
];

export const lockSuite: Suite = {
  grow: (stage) => stage.start(),
  probes: [
    ...clientCalls,
    grpcProbe('Acquire, Renew, Release', locks, (scope) => takeTurns(scope, keysOf(scope))),
    grpcProbe('Acquire, Renew, Release', waiters, (scope) =>
      takeTurns(
        scope,
        times(scope.size, () => scope.prefix),
      ),
    ),
    commandProbe('locks, lock', held, async ({ quorate, prefix, size }) => {
      assertCount(await quorate(['locks', prefix]), prefix, size);
      assert.equal(await quorate(['lock', prefix, '--', 'echo', 'held']), 'held\n');
    }),
    httpProbe('POST /quorate.v1.LockService/{method}', { ...locks, usual: 20 }, async (scope) => {
      const send = await scope.stage.sender(scope);
      await acquireAll(scope, keysOf(scope), async (lease) => {
        const body = Buffer.from(JSON.stringify({ lease }));
        const request = http(methods.release.path, 'POST', body, 'application/json');
        assert.equal(JSON.parse(String(await send(request))).released, true);
      });
    }),
  ],
};
