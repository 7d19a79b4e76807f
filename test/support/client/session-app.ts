/** An Express application with real express-session, which records its calls to Quorate. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import express, { type Request } from 'express';
import session from 'express-session';
import {
  type SessionStoreOptions,
  sessionStore,
} from '../../../src/client/adapters/express-session.ts';
import type { QuorateClient } from '../../../src/client/index.ts';

type Handler = (request: Request) => unknown;

/** A browser's session. */
interface Login {
  readonly key: string;
  readonly cookie: string;
}

export interface SessionApp {
  /** Creates a session whose `user` is `ada`. */
  login(): Promise<Login>;
  /** Sends a request that runs `handler`. @returns the client methods that the store called. */
  visit(login: Login, handler?: Handler): Promise<readonly string[]>;
}

/** Serves one instance of the application until the test ends. */
export async function startSessionApp(
  test: TestContext,
  client: QuorateClient,
  storeOptions: SessionStoreOptions,
  hostOptions: Partial<session.SessionOptions>,
): Promise<SessionApp> {
  const calls: string[] = [];
  const recording = new Proxy(client, {
    get:
      (_client, method: string) =>
      (...args: unknown[]) => {
        calls.push(method);
        return Reflect.apply(Reflect.get(client, method), client, args);
      },
  });
  const store = sessionStore(session, recording, storeOptions);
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
