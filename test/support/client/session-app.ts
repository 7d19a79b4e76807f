/** An Express application with real express-session, which records its calls to Quorate. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import express, { type Request } from 'express';
import session from 'express-session';
import {
  type SessionStoreOptions,
  sessionStore,
} from '../../../src/client/adapters/express-session.ts';
import type { CallStartEvent, QuorateClient } from '../../../src/client/index.ts';

type Handler = (request: Request) => unknown;

/** A browser's session. */
interface Login {
  readonly key: string;
  readonly cookie: string;
}

export interface SessionApp {
  /** Creates a session whose `user` is `ada`. */
  login(): Promise<Login>;
  /** Sends a request that runs `handler`. @returns the operations that the store sent. */
  visit(login: Login, handler?: Handler): Promise<readonly string[]>;
}

/** Collects the operations that a store sends, but not those of its callbacks or of other stores. */
function recordCalls(test: TestContext, store: object): readonly string[] {
  const calls: string[] = [];
  const isInStore = new AsyncLocalStorage<true>();
  const record = (event: unknown) => {
    if (isInStore.getStore()) calls.push((event as CallStartEvent).call.operation);
  };
  subscribe('quorate:call:start', record);
  test.after(() => unsubscribe('quorate:call:start', record));
  const bindCallback = (arg: unknown) =>
    typeof arg === 'function' ? AsyncResource.bind(arg as () => void) : arg;
  for (const name of ['get', 'set', 'touch', 'destroy']) {
    const method = Reflect.get(store, name);
    Reflect.set(store, name, (...args: unknown[]) =>
      isInStore.run(true, method, ...args.map(bindCallback)),
    );
  }
  return calls;
}

/** Serves one instance of the application until the test ends. */
export async function startSessionApp(
  test: TestContext,
  client: QuorateClient,
  storeOptions: SessionStoreOptions,
  hostOptions: Partial<session.SessionOptions>,
): Promise<SessionApp> {
  const store = sessionStore(session, client, storeOptions);
  const calls = recordCalls(test, store);
  const handlers: Handler[] = [];
  const server = express()
    .use(session({ store, secret: 's', resave: false, saveUninitialized: false, ...hostOptions }))
    .get('/:handler', async (request, response) => {
      await handlers[Number(request.params.handler)]?.(request);
      response.send(request.sessionID);
    })
    .listen(0, '127.0.0.1');
  test.after(() => server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const send = async (cookie: string, handler: Handler) => {
    const response = await fetch(`${url}/${handlers.push(handler) - 1}`, { headers: { cookie } });
    // express-session withholds the last byte of the body until the store has finished.
    const body = await response.text();
    assert.equal(response.status, 200, body);
    return { id: body, cookie: response.headers.get('set-cookie')?.split(';')[0] ?? '' };
  };
  return {
    login: async () => {
      const { id, cookie } = await send('', ({ session }) =>
        Object.assign(session, { user: 'ada' }),
      );
      return { key: `session:${id}`, cookie };
    },
    visit: async ({ cookie }, handler = () => undefined) => {
      const before = calls.length;
      await send(cookie, handler);
      return calls.slice(before);
    },
  };
}
