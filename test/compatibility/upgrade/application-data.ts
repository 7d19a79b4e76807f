/**
 * Stores keys through every adapter and recipe of a released client, for a golden fixture.
 * `application-data.slow.test.ts` reads them back through the current client.
 */
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage } from 'unstorage';
import { AcquireRequest, credentials, LockServiceClient } from '../../../src/client/grpc.ts';
import type { QuorateClient } from '../../../src/client/index.ts';
import { until } from '../../support/processes.ts';
import { importLibrary, type Library } from './released-library.ts';

/** The fencing tokens that the release issued. */
export interface FencingTokens {
  readonly heldLock: string;
  readonly releasedLock: string;
  readonly leader: string;
}

/** Long enough that no key expires, and no lease is renewed, while a fixture is written or read. */
export const lifetimeMs = 86_400_000;
/** The rate limit adapter stores a key of this length under its hash. */
export const longLimitKey = 'k'.repeat(2_000);
export const cronRun = 'clean-up:2024-01-01T03:00:00.000Z';
/** Replaces the host name in the holder IDs of leases. */
export const holderHost = 'application';
export const leaderLabel = '10.0.0.7:8080';
export const registration = { key: 'service:api:1', value: { url: 'http://10.0.0.7:8080' } };

/**
 * Writes the keys with the client of `program`. Some leases stay held, as after a crash, so the
 * client is never closed and the caller must exit the process.
 *
 * @param hasDiscovery whether to add the keys that 0.4.0 introduced; needs the lock `service`.
 */
export async function writeApplicationData(program: string, target: string, hasDiscovery = false) {
  os.hostname = () => holderHost;
  syncBuiltinESMExports();
  const library = await importLibrary(program);
  const client = await library.QuorateClient.connect(target, { timeoutMs: 10_000 });
  await writeSessions(library, client);
  await writeRateLimits(library, client);
  await writeKeyv(library, client);
  await writeUnstorage(library, client);
  await library.runCoordinator(client).shouldRun(cronRun);
  await writeValues(library, client);
  const tokens = await writeLeases(client);
  if (hasDiscovery) await writeDiscovery(client, target);
  const keys: string[] = [];
  for await (const { key } of client.list({ keysOnly: true })) keys.push(key);
  return { keys, tokens };
}

/** Takes the lock `service` through LockService, for the longest TTL. @returns the lease. */
export async function acquireServiceLease(address: string, signal?: AbortSignal): Promise<string> {
  const client = new LockServiceClient(address, credentials.createInsecure());
  const request = AcquireRequest.fromPartial({ name: 'service', ttl: { seconds: 3_600n } });
  const call = client.acquire(request);
  signal?.addEventListener('abort', () => call.cancel());
  const [{ lease }] = await once(call, 'data');
  return lease;
}

async function writeSessions(library: Library, client: QuorateClient): Promise<void> {
  const store = library.sessionStore(session, client);
  const sessionOf = (user: string, maxAge?: number) => ({
    cookie: Object.assign(new session.Cookie(), maxAge && { maxAge }),
    user,
  });
  const set = promisify(store.set);
  await set('remembered', sessionOf('ada', lifetimeMs));
  await set('browser', sessionOf('bob'));
  await set('touched', sessionOf('eve', lifetimeMs));
  await promisify(store.touch)('touched', sessionOf('eve', 2 * lifetimeMs));
  await set('destroyed', sessionOf('joe', lifetimeMs));
  await promisify(store.destroy)('destroyed');
}

async function writeRateLimits(library: Library, client: QuorateClient): Promise<void> {
  const store = library.rateLimitStore(client);
  store.init({ windowMs: lifetimeMs });
  for (const key of ['ada', 'ada', 'ada', longLimitKey]) await store.increment(key);
  await store.decrement('ada');
}

async function writeKeyv(library: Library, client: QuorateClient): Promise<void> {
  const open = (namespace: string, useKeyPrefix = true) =>
    new Keyv({ store: library.keyvStore(client), namespace, useKeyPrefix, throwOnErrors: true });
  const cache = open('cache');
  await cache.set('user', { name: 'Ada' }, lifetimeMs);
  await cache.set('avatar', Buffer.from([0, 255]));
  await open('plain', false).set('colour', 'blue');
  await open('').set('size', 'large');
  // Version 0.1.0 stored unprefixed keys in this form. `clear` hides them behind a marker key.
  await client.put('legacy-entry', JSON.stringify({ value: 'old' }));
  const cleared = open('cleared', false);
  await cleared.get('legacy-entry');
  await cleared.clear();
}

async function writeUnstorage(library: Library, client: QuorateClient): Promise<void> {
  const storage = createStorage({ driver: library.unstorageDriver(client) });
  await storage.setItem('users/ada', { admin: true });
  await storage.setMeta('users/ada', { owner: 'ops' });
  await storage.setItem('banner', 'hello', { ttl: lifetimeMs / 1_000 });
  await storage.setItemRaw('logo', Uint8Array.of(0, 255));
}

async function writeValues(library: Library, client: QuorateClient): Promise<void> {
  await client.increment('visits', 40);
  await Promise.all([client.increment('visits'), client.increment('visits')]);
  await client.update('stock', () => ({ left: 3 }));
  await client.view(library.json(), { prefix: 'profile:' }).put(42, { name: 'Ada' });
  await client.view(library.bytes, { prefix: 'blob:' }).put('raw', Uint8Array.of(1, 2));
  await client.runOnce('newsletter', () => 'sent');
  await client.claim('paid', () => ({ receipt: 7 }));
}

async function writeLeases(client: QuorateClient): Promise<FencingTokens> {
  const options = { ttlMs: lifetimeMs };
  const releasedLock = await client.lock('released', ({ token }) => token);
  const heldLock = await hold((work) => client.lock('held', options, work));
  await hold((work) => client.claim('pending', options, work));
  const leader = await hold((work) =>
    client.lead('mailer', options, (signal, token) => work({ signal, token })),
  );
  await leaveTicket(client, 'held', (signal) => client.lock('held', { signal }, () => {}));
  return { heldLock, releasedLock, leader };
}

/** Stores a registration, a labelled leader, and a ticket that names the node of its waiter. */
async function writeDiscovery(client: QuorateClient, target: string): Promise<void> {
  await client.register(registration.key, registration.value, { ttlMs: lifetimeMs });
  const options = { ttlMs: lifetimeMs, label: leaderLabel };
  await hold((work) => client.lead('api', options, (signal, token) => work({ signal, token })));
  await leaveTicket(client, 'service', (signal) => acquireServiceLease(target, signal));
}

type Work = (lease: { readonly signal: AbortSignal; readonly token: string }) => Promise<void>;

/** Starts a recipe whose work never finishes, and returns its fencing token. */
function hold(start: (work: Work) => Promise<unknown>): Promise<string> {
  return new Promise((resolve, reject) => {
    start(async ({ signal, token }) => {
      resolve(token);
      await once(signal, 'abort');
    }).catch(reject);
  });
}

/** A lock's queue expires after 15 s, so this stores the waiter's queue again with a longer TTL. */
async function leaveTicket(
  client: QuorateClient,
  name: string,
  wait: (signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const key = `lock:${name}#quorate-waiters`;
  const waiter = new AbortController();
  const waiting = wait(waiter.signal).catch(() => {});
  await until('the waiter has a ticket', async () => (await client.get(key)) !== undefined);
  const queue = await client.get<object>(key);
  waiter.abort();
  await waiting;
  await until('the waiter has left', async () => (await client.get(key)) === undefined);
  await client.put(key, { ...queue }, { ifAbsent: true, ttlMs: lifetimeMs });
}
