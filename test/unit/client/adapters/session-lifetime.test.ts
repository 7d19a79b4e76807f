/** Random requests of one browser to several instances, in simulated time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SessionRecords } from '../../../../src/client/adapters/session-records.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { type Clock, sleep } from '../../../../src/runtime/clock.ts';
import { fc } from '../../../support/fast-check.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

const settings = { ttlMsDefault: undefined, touchAfterMs: undefined };
const delayMs = fc.oneof(fc.constant(0), fc.nat(30), fc.nat(400), fc.nat(1_500));
const skewMs = fc.integer({ min: -3_000, max: 3_000 });
const request = fc.record({
  instance: fc.nat(2),
  afterMs: delayMs,
  untilHeadersMs: delayMs,
  untilEndMs: delayMs,
  isSave: fc.nat(2).map((draw) => draw === 0),
  /** After `req.session.save()`, the loaded entry is no longer known. */
  hasSaved: fc.boolean(),
  endsWithOthers: fc.boolean(),
  /** Ends the instance's oldest stream, which saves while this request's write waits. */
  endsStream: fc.nat(3).map((draw) => draw === 0),
});
const visit = fc.record({
  lifetimeMs: fc.constantFrom(400, 1_000, 2_500, 20_000, 3_600_000, 86_400_000),
  /** Of the three instances, and of the nodes. */
  skewsMs: fc.oneof(fc.constant([0, 0, 0, 0]), fc.array(skewMs, { minLength: 4, maxLength: 4 })),
  requests: fc.array(request, { minLength: 10, maxLength: 40 }),
});

/** A session as express-session passes it once it has sent the headers. */
function renewedSession(clock: Clock, originalMaxAge: number, visits = 0) {
  const cookie = { originalMaxAge, expires: new Date(clock.realtimeMs() + originalMaxAge) };
  return Object.defineProperty({ cookie, visits }, 'req', { value: {} });
}

async function start(nodeSkewMs = 0) {
  const cluster = new SimulatedCluster({ nodes: 3 });
  const { time, names } = cluster;
  await Promise.all([time.advance(3_000), ...names.map((name) => cluster.boot(name, nodeSkewMs))]);
  const clock = new SimulatedHost(time);
  const client = await time.settle(connectClient(cluster, {}, clock));
  return { time, clock, client };
}

it('no session ends before a cookie that was sent for it', async () => {
  const seen = { skipped: 0, renewed: 0, slowSave: 0, expiredSave: 0, expired: 0 };
  const property = fc.property(visit, async ({ lifetimeMs, skewsMs, requests }) => {
    const nodeSkewMs = skewsMs[3] ?? 0;
    const { time, clock, client } = await start(nodeSkewMs);
    const instances = skewsMs.slice(0, 3).map((skewMs) => {
      const host = Object.assign(new SimulatedHost(time), { skewMs });
      const stream = renewedSession(host, lifetimeMs);
      return { host, stream, records: new SessionRecords(client, host, settings) };
    });
    // Even without skipping, an instance whose clock is ahead sends cookies that last too long, and
    // its slow responses undo later renewals, because the nodes' expiry times look too early.
    const aheadMs = Math.max(...skewsMs.slice(0, 3));
    const toleranceMs = Math.max(0, aheadMs) + Math.max(0, aheadMs - nodeSkewMs);
    let cookieEndMs = 0;
    let isOver = false;
    const check = async (session: ReturnType<typeof renewedSession>) => {
      const neededMs = Math.max(cookieEndMs, Date.parse(session.cookie.expires.toUTCString()));
      const { value, expireTimeMs = 0 } = await client.getEntry('a');
      if (isOver) return;
      // A request does not revive a session, so its own cookie counts only if the session is live.
      isOver = value === undefined;
      const endMs = isOver ? clock.realtimeMs() : expireTimeMs - nodeSkewMs;
      const earlyMs = (isOver ? cookieEndMs : neededMs) - toleranceMs - endMs;
      assert.ok(earlyMs <= 0, `the session ends ${earlyMs} ms before its cookie`);
      cookieEndMs = Math.max(cookieEndMs, neededMs);
      seen.expired += Number(isOver);
    };
    const serve = async (given: (typeof requests)[number], index: number) => {
      const { host, stream, records } = instances[given.instance] ?? assert.fail();
      const loaded = await records.get('a');
      if (loaded.value === undefined) return;
      const { isSave } = given;
      const seenAtLoad = {
        atMs: host.realtimeMs(),
        untilMs: Date.parse(JSON.parse(loaded.value).cookie.expires),
      };
      const source = { loaded: given.hasSaved ? undefined : loaded, seen: seenAtLoad };
      await sleep(clock, given.untilHeadersMs);
      const session = renewedSession(host, lifetimeMs, index + 1);
      // Responses that end together race in the store.
      const endMs = clock.realtimeMs() + given.untilEndMs;
      const waitMs = given.untilEndMs + (given.endsWithOthers ? 2_000 - (endMs % 2_000) : 0);
      await sleep(clock, lifetimeMs < 1_000 ? 0 : waitMs);
      const before = await client.getEntry('a');
      seen.expiredSave += Number(isSave && Number(session.cookie.expires) < host.realtimeMs());
      await Promise.all([
        records[isSave ? 'update' : 'touch']('a', session, source),
        given.endsStream && lifetimeMs >= 1_000 && records.update('a', stream),
      ]);
      const isUnchanged = (await client.getEntry('a')).version === before.version;
      const isLatest = before.version === loaded.version;
      if (isSave) seen.slowSave += Number(!isLatest);
      else if (isLatest) seen[isUnchanged ? 'skipped' : 'renewed']++;
      // A later save through the same store cancels a touch, and renews the session in its place.
      await records.get('a');
      await check(session);
    };
    const browse = async () => {
      const { host, records } = instances[0] ?? assert.fail();
      const login = renewedSession(host, lifetimeMs);
      await records.put('a', login);
      await check(login);
      let startMs = 0;
      await Promise.all(
        requests.map(async (each, index) => {
          startMs += each.afterMs;
          await sleep(clock, startMs);
          await serve(each, index);
        }),
      );
    };
    await time.settle(browse());
  });
  await fc.assert(property, { numRuns: 40, endOnFailure: true });
  for (const [path, count] of Object.entries(seen)) assert.ok(count > 0, `no ${path} request`);
});

for (const [name, lifetimeMs, touchAfterMs, puts] of [
  ['once a second by default', 3_600_000, undefined, [5, 6]],
  ['after a hundredth of a short lifetime', 20_000, undefined, [20, 30]],
  ['on every request if touchAfterMs is 0', 3_600_000, 0, [100, 100]],
] as const) {
  it(`a busy session is renewed ${name}`, async (test) => {
    const { time, clock, client } = await start();
    const put = test.mock.method(ClientKeyView.prototype, 'put');
    const records = new SessionRecords(client, clock, { ...settings, touchAfterMs });
    await time.settle(records.put('a', renewedSession(clock, lifetimeMs)));
    const browse = async (_: unknown, index: number) => {
      await sleep(clock, 50 * (index + 1));
      const loaded = await records.get('a');
      await records.touch('a', renewedSession(clock, lifetimeMs), { loaded });
    };
    await time.settle(Promise.all(Array.from({ length: 100 }, browse)));
    const renewals = put.mock.callCount() - 1;
    assert.ok(renewals >= puts[0] && renewals <= puts[1], `${renewals} renewals`);
  });
}

it('a session whose cookie has no Expires is renewed on every request', async () => {
  const { time, clock, client } = await start();
  const records = new SessionRecords(client, clock, { ...settings, ttlMsDefault: 86_400_000 });
  for (const originalMaxAge of [null, 3_600_000]) {
    const session = { req: {}, cookie: { originalMaxAge, expires: null } };
    await time.settle(records.put('a', session));
    const loaded = await time.settle(records.get('a'));
    await time.settle(records.touch('a', session, { loaded }));
    assert.notEqual((await time.settle(records.get('a'))).version, loaded.version);
  }
});

for (const [name, nodeSkewMs, writerSkewMs] of [
  ['the nodes', 5_000, 0],
  ['another instance', 0, 5_000],
] as const) {
  it(`a renewal is not skipped because the clock of ${name} is ahead`, async () => {
    const { time, clock, client } = await start(nodeSkewMs);
    const writerClock = Object.assign(new SimulatedHost(time), { skewMs: writerSkewMs });
    const writer = new SessionRecords(client, writerClock, settings);
    await time.settle(writer.put('a', renewedSession(writerClock, 3_600_000)));
    await time.settle(sleep(clock, 2_000));
    const records = new SessionRecords(client, clock, settings);
    const loaded = await time.settle(records.get('a'));
    await time.settle(records.touch('a', renewedSession(clock, 3_600_000), { loaded }));
    assert.notEqual((await time.settle(records.get('a'))).version, loaded.version);
  });
}

it('a slow save keeps the renewal on which a skipped touch relies', async () => {
  const { time, clock, client } = await start();
  const records = new SessionRecords(client, clock, settings);
  const renewed = (visits = 0) => renewedSession(clock, 3_600_000, visits);
  const load = () => time.settle(records.get('a'));
  await time.settle(records.put('a', renewed()));
  const slow = { loaded: await load(), session: renewed(1) };
  await time.settle(sleep(clock, 60_000));
  const later = renewed();
  await time.settle(records.touch('a', later, { loaded: await load() }));
  await time.settle(records.update('a', slow.session, { loaded: slow.loaded }));
  const { value, expireTimeMs = 0 } = await load();
  assert.equal(value, JSON.stringify({ ...later, visits: 1 }));
  assert.ok(Math.abs(expireTimeMs - Number(later.cookie.expires)) < 100);
});

/** A stream that sent its headers `ageMs` ago, while other requests kept its session alive. */
async function startStream(ageMs: number) {
  const { time, clock, client } = await start();
  const records = new SessionRecords(client, clock, settings);
  const renewed = (visits = 0, lifetimeMs = 60_000) => renewedSession(clock, lifetimeMs, visits);
  const all = (...calls: Promise<unknown>[]) => time.settle(Promise.all(calls));
  await all(records.put('a', renewed()));
  const slow = renewed(9);
  for (let leftMs = ageMs; leftMs > 0; leftMs -= 10_000) {
    await all(records.touch('a', renewed()));
    await all(sleep(clock, 10_000));
  }
  const load = () => time.settle(records.get('a'));
  const assertStored = async (session: ReturnType<typeof renewed>, visits: number) => {
    const { value, expireTimeMs = 0 } = await load();
    assert.equal(value, JSON.stringify({ ...session, visits }));
    assert.ok(Math.abs(expireTimeMs - Number(session.cookie.expires)) < 200);
  };
  const other = new SessionRecords(client, clock, settings);
  return { records, other, slow, renewed, all, load, assertStored };
}

for (const [name, ageMs] of [
  ['a slow save', 20_000],
  ['a save whose cookie has expired', 90_000],
] as const) {
  describe(name, () => {
    it('keeps a stored renewal', async () => {
      const { records, slow, renewed, all, assertStored } = await startStream(ageMs);
      const later = renewed();
      await all(records.touch('a', later));
      await all(records.update('a', slow));
      await assertStored(later, 9);
    });

    it('keeps the renewal of a waiting touch', async () => {
      const { records, slow, renewed, all, assertStored } = await startStream(ageMs);
      const later = renewed();
      await all(records.touch('a', later), records.update('a', slow));
      await assertStored(later, 9);
    });

    it('keeps the renewal of a waiting save that it replaces', async () => {
      const { records, slow, renewed, all, assertStored } = await startStream(ageMs);
      const later = renewed(1);
      await all(...[slow, later, slow].map((session) => records.update('a', session)));
      await assertStored(later, 9);
    });

    it("does not discard the renewal of another instance's concurrent save", async () => {
      const { records, other, slow, renewed, all, load, assertStored } = await startStream(ageMs);
      const loaded = await load();
      const later = renewed(1);
      await all(records.update('a', slow, { loaded }), other.update('a', later));
      await assertStored(later, 1);
    });

    it('does not undo a logout', async () => {
      const { records, slow, renewed, all, load } = await startStream(ageMs);
      await all(records.touch('a', renewed()), records.delete('a'), records.update('a', slow));
      assert.equal((await load()).value, undefined);
    });
  });
}

it('a save whose cookie has expired ends a session whose lifetime it has lowered', async () => {
  const { records, renewed, all, load } = await startStream(20_000);
  const ended = renewed(1, 2_000);
  ended.cookie.expires = new Date(Number(ended.cookie.expires) - 3_000);
  await all(records.touch('a', renewed()), records.update('a', ended));
  assert.equal((await load()).value, undefined);
});

for (const originalMaxAge of [5_000, 60_000]) {
  it(`a shortened cookie with an originalMaxAge of ${originalMaxAge} overrides waiting renewals`, async () => {
    const { records, renewed, all, assertStored } = await startStream(20_000);
    const untilMs = Number(renewed().cookie.expires);
    const seen = { atMs: untilMs - 60_000, untilMs };
    const short = renewed(2, 5_000);
    short.cookie.originalMaxAge = originalMaxAge;
    const saves = [renewed(), renewed(1)].map((session) => records.update('a', session));
    await all(...saves, records.touch('a', renewed()), records.update('a', short, { seen }));
    await assertStored(short, 2);
  });
}

it("a slow save keeps a later renewal if the application's clock is ahead of the nodes'", async () => {
  const { time, clock, client } = await start(-10_000);
  const records = new SessionRecords(client, clock, settings);
  const slow = renewedSession(clock, 60_000, 1);
  await time.settle(sleep(clock, 4_000));
  const later = renewedSession(clock, 60_000);
  await time.settle(records.put('a', later));
  await time.settle(records.update('a', slow));
  assert.equal(await time.settle(client.get('a')), JSON.stringify({ ...later, visits: 1 }));
});

it('a save whose cookie has expired does not count as a logout for a later save', async () => {
  const { time, clock, client } = await start();
  const records = new SessionRecords(client, clock, settings);
  const stream = renewedSession(clock, 2_000, 1);
  await time.settle(records.put('a', stream));
  await time.settle(sleep(clock, 3_000));
  await time.settle(records.update('a', stream));
  assert.equal(await time.settle(client.get('a')), undefined);
  const upload = renewedSession(clock, 2_000, 2);
  await time.settle(records.update('a', upload));
  assert.equal(await time.settle(client.get('a')), JSON.stringify(upload));
});

it('saving a session that the application has loaded itself keeps a later renewal', async () => {
  const { records, slow, renewed, all, assertStored } = await startStream(20_000);
  const untilMs = Number(slow.cookie.expires);
  const later = renewed();
  await all(records.touch('a', later));
  await all(records.update('a', { ...slow }, { seen: { atMs: untilMs - 60_000, untilMs } }));
  await assertStored(later, 9);
});

it('the application ends a renewed session through an object that it loaded long before', async () => {
  const { records, slow, renewed, all, load } = await startStream(90_000);
  const untilMs = Number(slow.cookie.expires);
  const later = renewed();
  await all(records.touch('a', later));
  const cookie = { ...slow.cookie, expires: new Date(Number(later.cookie.expires) - 60_000) };
  await all(records.update('a', { cookie }, { seen: { atMs: untilMs - 60_000, untilMs } }));
  assert.equal((await load()).value, undefined);
});
