/** Requests that only read their session, through real express-session in two instances. */
import assert from 'node:assert/strict';
import { after, before, describe, it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import type { Request } from 'express';
import type session from 'express-session';
import type { SessionStoreOptions } from '../../../../src/client/adapters/express-session.ts';
import type { QuorateClient } from '../../../../src/client/index.ts';
import { TestCluster } from '../../../../src/testing/index.ts';
import { startSessionApp } from '../../../support/client/session-app.ts';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const skipping = { touchAfterMs: 10 * minuteMs };
const skipped = ['get'];
const touched = ['get', 'put'];

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

const call = (method: 'save' | 'reload' | 'destroy' | 'regenerate') => (request: Request) =>
  promisify(request.session[method]).call(request.session);
const setUser = (user: string) => (request: Request) => Object.assign(request.session, { user });
const setMaxAge = (maxAge: number) => (request: Request) =>
  Object.assign(request.session.cookie, { maxAge });

/** Logs in for an hour. `other` is a second instance, which skips no touch. */
async function start(
  test: TestContext,
  options: SessionStoreOptions = { touchAfterMs: 0 },
  hostOptions: Partial<session.SessionOptions> = { cookie: { maxAge: hourMs } },
) {
  const warn = test.mock.method(process, 'emitWarning', () => undefined);
  const app = await startSessionApp(test, client, options, hostOptions);
  const other = await startSessionApp(test, client, { touchAfterMs: 0 }, hostOptions);
  const login = await app.login();
  const stored = async () => JSON.parse((await client.get(login.key)) ?? 'null');
  return {
    key: login.key,
    visit: app.visit.bind(app, login),
    visitOther: other.visit.bind(other, login),
    stored,
    minutesLeft: async () => Math.round(((await client.ttl(login.key)) ?? 0) / minuteMs),
    /** Stores the session as it is when only `ttlMs` of its lifetime remain. */
    leave: async (ttlMs: number) => {
      const value = await stored();
      value.cookie.expires &&= new Date(Date.now() + ttlMs);
      await client.put(login.key, JSON.stringify(value), { ttlMs });
    },
    warnings: () => warn.mock.calls.map((each) => String(each.arguments[0])),
  };
}

describe('a request that only reads its session', () => {
  it('renews it with one get and one put', async (test) => {
    const { visit, leave, minutesLeft, stored } = await start(test);
    assert.deepEqual(await visit(), touched);
    await leave(minuteMs);
    assert.deepEqual(await visit(), touched);
    assert.equal(await minutesLeft(), 60);
    assert.ok(Date.parse((await stored()).cookie.expires) > Date.now() + 59 * minuteMs);
  });

  for (const rolling of [false, true]) {
    it(`renews it by default only if Expires changes, with rolling: ${rolling}`, async (test) => {
      const { key, visit, stored } = await start(test, {}, { cookie: { maxAge: hourMs }, rolling });
      const secondOf = async () => Math.floor(Date.parse((await stored()).cookie.expires) / 1_000);
      for (let skips = 0; skips < 3;) {
        const [before, startMs] = [await secondOf(), Date.now()];
        const calls = await visit();
        const isSkipped = (await secondOf()) === before;
        assert.deepEqual(calls, isSkipped ? skipped : touched);
        const { expireTimeMs = 0 } = await client.getEntry(key);
        assert.ok(expireTimeMs >= Math.floor((startMs + hourMs) / 1_000) * 1_000);
        skips += Number(isSkipped);
      }
    });
  }

  it('renews the version that it reloaded', async (test) => {
    const { visit, visitOther } = await start(test);
    const calls = await visit(async (request) => {
      await visitOther();
      await call('reload')(request);
    });
    assert.deepEqual(calls, ['get', ...touched]);
  });

  it('keeps the data of a newer save, and still renews the session', async (test) => {
    const { visit, visitOther, leave, minutesLeft, stored } = await start(test);
    const calls = await visit(async () => {
      await visitOther(setUser('bob'));
      await leave(minuteMs);
    });
    assert.deepEqual(calls, [...touched, 'put']);
    assert.deepEqual([(await stored()).user, await minutesLeft()], ['bob', 60]);
  });

  for (const minutes of [5, 600]) {
    it(`keeps a maxAge that another request changed to ${minutes} minutes`, async (test) => {
      const { visit, visitOther, minutesLeft } = await start(test);
      assert.deepEqual(await visit(() => visitOther(setMaxAge(minutes * minuteMs))), touched);
      assert.equal(await minutesLeft(), minutes);
    });
  }

  it('stores its own change of maxAge despite a newer save', async (test) => {
    const { visit, visitOther, minutesLeft, stored } = await start(test);
    await visit(async (request) => {
      await visitOther(setUser('bob'));
      setMaxAge(2 * hourMs)(request);
    });
    assert.deepEqual([(await stored()).user, await minutesLeft()], ['bob', 120]);
  });

  it('does not revive a session that expired after it was loaded', async (test) => {
    const { key, visit, leave, stored } = await start(test);
    await leave(1_000);
    const calls = await visit(async () => {
      while ((await client.get(key)) !== undefined);
    });
    assert.deepEqual([calls, await stored()], [['get', 'get'], null]);
  });
});

for (const options of [{}, skipping]) {
  describe(`a logout with the options ${JSON.stringify(options)}`, () => {
    for (const logout of ['destroy', 'regenerate', 'expire', 'expired cookie'] as const) {
      it(`by ${logout} is final for a touch and a save in flight`, async (test) => {
        for (const finish of [() => undefined, setUser('bob')]) {
          const { key, visit, visitOther, leave, stored } = await start(test, options);
          await leave(minuteMs);
          await visit(async (request) => {
            if (logout === 'expire') await client.expire(key, 1);
            else await visitOther(logout === 'expired cookie' ? setMaxAge(0) : call(logout));
            finish(request);
          });
          // A key that expires may still be read for the 500 ms by which clocks may differ.
          const deadlineMs = performance.now() + 500;
          while (performance.now() < deadlineMs && (await stored()) !== null);
          assert.equal(await stored(), null);
        }
      });
    }
  });
}

describe('touchAfterMs', () => {
  const hosts = {
    'a fixed cookie': { cookie: { maxAge: hourMs } },
    'a rolling cookie': { cookie: { maxAge: hourMs }, rolling: true },
    'a cookie without maxAge': {},
  };
  for (const [name, hostOptions] of Object.entries(hosts)) {
    it(`skips touches of ${name} until the interval has passed`, async (test) => {
      const options = { ...skipping, ttlMs: hourMs };
      const { visit, leave, minutesLeft, stored, warnings } = await start(
        test,
        options,
        hostOptions,
      );
      assert.deepEqual(await visit(), skipped);
      await leave(51 * minuteMs);
      assert.deepEqual(await visit(), skipped);
      await leave(49 * minuteMs);
      assert.deepEqual(await visit(), touched);
      assert.deepEqual(await visit(), skipped);
      assert.equal(await minutesLeft(), 60);
      assert.deepEqual([Object.keys(await stored()), warnings()], [['cookie', 'user'], []]);
    });
  }

  it('counts the touch of an instance without the option', async (test) => {
    const { visit, visitOther, leave } = await start(test, skipping);
    await leave(minuteMs);
    await visitOther();
    assert.deepEqual(await visit(), skipped);
  });

  it('counts a touch of the 0.1.0 adapter, which extended only the TTL', async (test) => {
    const { key, visit, leave } = await start(test, skipping);
    await leave(minuteMs);
    await client.expire(key, hourMs);
    assert.deepEqual(await visit(), skipped);
  });

  it('skips no save, change of the cookie or logout', async (test) => {
    const { visit, minutesLeft, stored } = await start(test, skipping);
    await visit(setUser('bob'));
    for (const minutes of [61, 59]) {
      assert.deepEqual(await visit(setMaxAge(minutes * minuteMs)), touched);
      assert.equal(await minutesLeft(), minutes);
    }
    await visit(({ session }) => Object.assign(session.cookie, { sameSite: 'strict' }));
    const { user, cookie } = await stored();
    assert.deepEqual([user, cookie.sameSite], ['bob', 'strict']);
    await visit(setMaxAge(0));
    assert.equal(await stored(), null);
  });

  it('applies a shorter ttlMs to a stored session', async (test) => {
    const { visit, leave, minutesLeft } = await start(test, { ...skipping, ttlMs: hourMs }, {});
    await leave(24 * hourMs);
    assert.deepEqual([await visit(), await minutesLeft()], [touched, 60]);
  });

  it('renews a session after an explicit save, which keeps the old expiry time', async (test) => {
    const { visit, leave, minutesLeft } = await start(test, skipping);
    await leave(minuteMs);
    await visit(call('save'));
    assert.equal(await minutesLeft(), 60);
  });

  it("is limited to half of the session's lifetime", async (test) => {
    for (const touchAfterMs of [hourMs / 2, hourMs - 1, 2 * hourMs, Infinity]) {
      const { visit, leave, warnings } = await start(test, { touchAfterMs });
      await leave(31 * minuteMs);
      assert.deepEqual(await visit(), skipped);
      await leave(29 * minuteMs);
      assert.deepEqual([await visit(), warnings()], [touched, []]);
    }
  });

  it("accepts a number as text, and refuses other values and connect-mongo's name", async (test) => {
    assert.deepEqual(
      await (await start(test, { touchAfterMs: '600000' as never })).visit(),
      skipped,
    );
    for (const options of [{ touchAfterMs: '10m' }, { touchAfter: 600 }])
      await assert.rejects(start(test, options as never), /touchAfterMs/);
  });
});

describe('a request that moves the expiry time back but keeps originalMaxAge', () => {
  for (const write of ['touch', 'save', 'second save']) {
    for (const minutes of [1, -1]) {
      it(`${minutes > 0 ? 'shortens' : 'ends'} its session with a ${write}`, async (test) => {
        const { visit, minutesLeft } = await start(test, {});
        await visit(async (request) => {
          if (write === 'second save') await call('save')(request);
          const { cookie } = request.session;
          const { originalMaxAge } = cookie;
          Object.assign(cookie, { maxAge: minutes * minuteMs, originalMaxAge });
          Object.assign(request.session, { touch: () => request.session });
          if (write !== 'touch') setUser('bob')(request);
        });
        assert.equal(await minutesLeft(), Math.max(minutes, 0));
      });
    }
  }
});

describe('the touch of a request that has saved its session', () => {
  for (const minutes of [1, 1_440]) {
    it(`keeps another request's change of the lifetime to ${minutes} minutes`, async (test) => {
      const { visit, visitOther, minutesLeft } = await start(test, {});
      await visit(async (request) => {
        await call('save')(request);
        await visitOther(setMaxAge(minutes * minuteMs));
      });
      assert.equal(await minutesLeft(), minutes);
    });

    it(`restores its change of the lifetime to ${minutes} minutes after an older request's save`, async (test) => {
      const { visit, visitOther, minutesLeft } = await start(test, {});
      let changing: Promise<unknown> | undefined;
      const older: Promise<unknown> = visitOther(async (slow) => {
        await new Promise<void>((onSaved) => {
          changing = visit(async (request) => {
            setMaxAge(minutes * minuteMs)(request);
            await call('save')(request);
            onSaved();
            await older;
          });
        });
        setUser('bob')(slow);
      });
      await older;
      await changing;
      assert.equal(await minutesLeft(), minutes);
    });

    it(`applies its own change of the lifetime to ${minutes} minutes`, async (test) => {
      const { visit, minutesLeft } = await start(test, {});
      await visit(async (request) => {
        await call('save')(request);
        setMaxAge(minutes * minuteMs)(request);
      });
      assert.equal(await minutesLeft(), minutes);
    });
  }
});
