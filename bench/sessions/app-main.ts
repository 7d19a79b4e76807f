/**
 * The web application of `npm run bench -- sessions`, in its own process. It keeps its sessions at a
 * `quorate://` or `redis://` URL, and has one route for each kind of request. It takes
 * Quorate's client from the built checkout in BUILD.
 *
 *     node dist/bench/sessions/app-main.js PORT URL BUILD
 */
import { RedisStore } from 'connect-redis';
import express, { type Request, type RequestHandler } from 'express';
import session from 'express-session';
import { createClient } from 'redis';
import type * as Adapter from '../../src/client/adapters/express-session.ts';
import type * as Client from '../../src/client/index.ts';
import { host } from '../../src/testing/free-ports.ts';
import { importFrom } from '../support/stores/typed-client.ts';

interface Visitor {
  visits?: number;
  profile?: string;
}

const [port, url = '', build = ''] = process.argv.slice(2);
const sessionBytes = 1_024;

/** Returns a store with the default settings, and one that skips touches. */
async function connectStores(): Promise<readonly [session.Store, session.Store]> {
  if (url.startsWith('redis:')) {
    const client = await createClient({ url }).connect();
    return [new RedisStore({ client }), new RedisStore({ client, disableTouch: true })];
  }
  const { QuorateClient } = await importFrom<typeof Client>(build, 'quorate/client');
  const { sessionStore } = await importFrom<typeof Adapter>(build, 'quorate/express-session');
  const client = await QuorateClient.connect(url);
  return [sessionStore(session, client), sessionStore(session, client, { touchAfterMs: 60_000 })];
}

function sessionsIn(store: session.Store): RequestHandler {
  const cookie = { maxAge: 3_600_000 };
  return session({ store, cookie, secret: 'bench', resave: false, saveUninitialized: false });
}

/** Responds with status 401 unless the request has a session. */
function page(use: (visitor: Visitor) => unknown): RequestHandler {
  return (request, response) => {
    const visitor = visitorOf(request);
    if (visitor.profile === undefined) response.sendStatus(401);
    else response.json(use(visitor));
  };
}

function visitorOf(request: Request): Visitor {
  return request.session as Visitor;
}

const [touching, skipping] = await connectStores();
const sessions = sessionsIn(touching);
const read = page(({ visits }) => visits);
const change = page(
  (visitor) => Object.assign(visitor, { visits: (visitor.visits ?? 0) + 1 }).visits,
);
const app = express();
app.get('/login', sessions, (request, response) => {
  const visitor = Object.assign(visitorOf(request), { visits: 0, profile: '' });
  visitor.profile = 'p'.repeat(sessionBytes - JSON.stringify(visitor).length);
  response.json(0);
});
app.get('/read', sessions, read);
app.get('/skip', sessionsIn(skipping), read);
app.get('/change', sessions, change);
// Exit with the parent process, even if the parent is killed.
process.on('disconnect', () => process.exit());
app.listen(Number(port), host, (error) => {
  if (error !== undefined) throw error;
  process.send?.('ready');
});
