/** Random requests of one browser to several instances, in simulated time. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SessionRecords } from '../../../src/client/adapters/session-records.ts';
import { type Clock, sleep } from '../../../src/runtime/clock.ts';
import { fc } from '../../support/fast-check.ts';
import { connectClient } from '../../support/simulated-client.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../support/simulated-time.ts';

const settings = { ttlMsDefault: undefined, touchAfterMs: undefined };
const delayMs = fc.oneof(fc.constant(0), fc.nat(30), fc.nat(400), fc.nat(1_500));
const skewMs = fc.integer({ min: -3_000, max: 3_000 });
const request = fc.record({
  instance: fc.nat(2),
  afterMs: delayMs,
  untilHeadersMs: delayMs,
  untilEndMs: delayMs,
  isSave: fc.nat(5).map((draw) => draw === 0),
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
  const seen = { skipped: 0, renewed: 0, slowSave: 0, expired: 0 };
  const property = fc.asyncProperty(visit, async ({ lifetimeMs, skewsMs, requests }) => {
    const nodeSkewMs = skewsMs[3] ?? 0;
    const { time, clock, client } = await start(nodeSkewMs);
    const instances = skewsMs.slice(0, 3).map((skewMs) => {
      const host = Object.assign(new SimulatedHost(time), { skewMs });
      // A store's save cancels its running touches, and of two saves the last wins.
      const [reader, writer] = [0, 1].map(() => new SessionRecords(client, host, settings));
      return { host, reader: reader as SessionRecords, writer: writer as SessionRecords };
    });
    // Even without skipping, an instance whose clock is ahead sends cookies that last too long, and
    // its slow responses undo later renewals, because the nodes' expiry times look too early.
    const aheadMs = Math.max(...skewsMs.slice(0, 3));
    const toleranceMs = Math.max(0, aheadMs) + Math.max(0, aheadMs - nodeSkewMs);
    let cookieEndMs = 0;
    let isOver = false;
    let isSaving = false;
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
      const { host, reader, writer } = instances[given.instance] ?? assert.fail();
      const loaded = await reader.get('a');
      if (loaded.value === undefined) return;
      const isSave = given.isSave && !isSaving && given.untilEndMs < lifetimeMs / 2;
      isSaving ||= isSave;
      await sleep(clock, given.untilHeadersMs);
      const session = renewedSession(host, lifetimeMs, index + 1);
      await sleep(clock, lifetimeMs < 1_000 ? 0 : given.untilEndMs);
      const before = await client.getEntry('a');
      await (isSave ? writer.update('a', session, loaded) : reader.touch('a', session, loaded));
      if (isSave) isSaving = false;
      const isUnchanged = (await client.getEntry('a')).version === before.version;
      const isLatest = before.version === loaded.version;
      if (isSave) seen.slowSave += Number(!isLatest);
      else if (isLatest) seen[isUnchanged ? 'skipped' : 'renewed']++;
      await check(session);
    };
    const browse = async () => {
      const { host, writer } = instances[0] ?? assert.fail();
      const login = renewedSession(host, lifetimeMs);
      await writer.put('a', login);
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
    const put = test.mock.method(Object.getPrototypeOf(client), 'put');
    const records = new SessionRecords(client, clock, { ...settings, touchAfterMs });
    await time.settle(records.put('a', renewedSession(clock, lifetimeMs)));
    const browse = async (_: unknown, index: number) => {
      await sleep(clock, 50 * (index + 1));
      const loaded = await records.get('a');
      await records.touch('a', renewedSession(clock, lifetimeMs), loaded);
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
    await time.settle(records.touch('a', session, loaded));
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
    await time.settle(records.touch('a', renewedSession(clock, 3_600_000), loaded));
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
  await time.settle(records.touch('a', later, await load()));
  await time.settle(records.update('a', slow.session, slow.loaded));
  const { value, expireTimeMs = 0 } = await load();
  assert.equal(value, JSON.stringify({ ...later, visits: 1 }));
  assert.ok(Math.abs(expireTimeMs - Number(later.cookie.expires)) < 100);
});
