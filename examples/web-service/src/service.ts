/**
 * A web service that can run as any number of instances. They share sessions, a rate limit, a
 * nightly job and settings through Quorate, and tolerate the failure of any one node. Settings take
 * effect on all instances without a restart:
 *
 *     quorate put config:calls-a-minute 20 --json
 *
 *     POST /login/ADA    creates a session
 *     GET /me            returns its user   200 "ADA" or 401
 */
import { setTimeout } from 'node:timers/promises';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import cron, { type TaskContext } from 'node-cron';
import { QuorateClient } from 'quorate/client';
import { rateLimitStore } from 'quorate/express-rate-limit';
import { sessionStore } from 'quorate/express-session';
import { runCoordinator } from 'quorate/node-cron';

declare module 'express-session' {
  interface SessionData {
    user: string;
  }
}

const {
  QUORATE_URL = 'quorate://localhost:9090',
  PORT = '8080',
  SESSION_SECRET = 'change me',
  REPORT_AT = '0 3 * * *',
} = process.env;

const client = await QuorateClient.connect(QUORATE_URL, { connectInBackground: true });
const settings = client.mirror<number>('config:');
// During an outage, start with the default settings.
await Promise.race([settings.ready, setTimeout(5_000, undefined, { ref: false })]);

const report = ({ dateLocalIso }: TaskContext) => {
  process.stdout.write(`report of ${dateLocalIso}\n`);
};
const job = cron.schedule(REPORT_AT, report, {
  name: 'report',
  distributed: true,
  runCoordinator: runCoordinator(client),
});

const app = express();
app.use(
  rateLimit({
    windowMs: 60_000,
    limit: () => settings.get('config:calls-a-minute') ?? 100,
    store: rateLimitStore(client),
    // Fail open while the cluster is unreachable.
    passOnStoreError: true,
  }),
);
app.use(
  session({
    store: sessionStore(session, client),
    secret: SESSION_SECRET,
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 30 * 60_000 },
  }),
);
app.post('/login/:user', (request, response, next) => {
  const { user } = request.params;
  request.session.user = user;
  // Save before responding, so that a failed save is not reported as a successful login.
  request.session.save((error) => (error ? next(error) : response.status(201).json(user)));
});
app.get('/me', ({ session: { user } }, response) => {
  response.status(user === undefined ? 401 : 200).json(user ?? null);
});

const server = app.listen(Number(PORT), (error) => {
  if (error) throw error;
  const address = server.address();
  const port = typeof address === 'object' ? address?.port : PORT;
  process.stdout.write(`listening on ${port}\n`);
});

process.once('SIGTERM', async () => {
  await job.destroy();
  settings.close();
  server.close(() => void client.close());
});
