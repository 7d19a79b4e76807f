/** Compares express-session on Quorate and on Redis. */
import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
import { fileURLToPath } from 'node:url';
import { loadStatsOf } from '../../src/cli/bench/cluster-bench.ts';
import { Load } from '../../src/cli/bench/load.ts';
import { readNumber, readWholeNumber } from '../../src/cli/framework/readers.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import { freePorts, host } from '../../src/testing/free-ports.ts';
import { markdownTable } from '../support/markdown-table.ts';
import {
  type Figures,
  formatRatioRange,
  measure,
  type Row,
  ratioRange,
  ratioTo,
  summarize,
} from '../support/measure.ts';
import { runMain } from '../support/run-main.ts';
import type { RunScope } from '../support/run-scope.ts';
import { requireBuild, startCluster, thisBuild } from '../support/servers/cluster.ts';
import { ServerProcess } from '../support/servers/server-process.ts';
import { startRedis } from './redis-server.ts';

const help = `npm run bench -- sessions [options]: compares express-session on Quorate and on Redis

  --callers N     concurrent HTTP requests, each with its own 1 KiB session; 16
  --rounds N      rounds, in alternating order, after three that warm up; 5
  --seconds N     duration of each measurement; 2
  --baseline DIR  also measures reads with the client of another built checkout; repeatable

Starts three nodes on disk, one Redis server that fsyncs every write, and an Express process for
each store. Needs redis-server on PATH. Prints a Markdown table, and exits with 1 if a request fails.
`;

const options = {
  callers: { type: 'string', default: '16' },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '2' },
  baseline: { type: 'string', multiple: true },
} as const;

/** How callers use their sessions. */
interface Pattern {
  readonly name: string;
  readonly route: 'read' | 'skip' | 'change';
  /** After this many requests, a caller goes on with a session that has been idle. */
  readonly visitLength: number;
}

const patterns: readonly Pattern[] = [
  { name: 'Reads, busy sessions', route: 'read', visitLength: Number.POSITIVE_INFINITY },
  { name: 'Reads, visits of five', route: 'read', visitLength: 5 },
  { name: 'Reads, over 1 s apart', route: 'read', visitLength: 1 },
  { name: 'The same, touch skipped', route: 'skip', visitLength: 1 },
  { name: 'Changes', route: 'change', visitLength: Number.POSITIVE_INFINITY },
];

/** Over a second, so that the first request of a visit always renews its session. */
const idleMsMin = 1_200;
/** Node.js keeps optimizing the nodes' code: session renewals get faster for about 14 s of load. */
const warmUpRounds = 3;

interface Phase {
  readonly pattern: Pattern;
  readonly app: App;
}

interface App {
  readonly store: string;
  readonly send: (route: string, cookie: string) => Promise<IncomingMessage>;
  /** The sessions that no caller is using, the longest idle first. */
  readonly idle: { readonly cookie: string; readonly sinceMs: number }[];
}

await runMain(help, options, async (values, scope) => {
  const callers = readWholeNumber(values.callers, '--callers', 1, 1_000);
  const rounds = readWholeNumber(values.rounds, '--rounds', 1, 100);
  const durationMs = readNumber(values.seconds, '--seconds', 0.1, 60) * 1_000;
  const builds = values.baseline ?? [];
  for (const build of builds) requireBuild(build);
  const redis = await startRedis(scope);
  const { addresses } = await startCluster(scope, { nodes: 3 });
  const url = `quorate://${addresses.join(',')}`;
  const [onQuorate, onRedis, ...baselines] = await Promise.all([
    startApp(scope, 'Quorate', url, thisBuild),
    startApp(scope, 'Redis', redis.url, thisBuild),
    ...builds.map((build) => startApp(scope, build, url, build)),
  ]);
  const phases = patterns.flatMap((pattern) => {
    const apps = [onQuorate, onRedis, ...(pattern.route === 'read' ? baselines : [])];
    return apps.map((app) => ({ pattern, app }));
  });
  const load = (phase: Phase) => runPhase(scope, phase, callers, durationMs);
  say('bench: warming up');
  for (let round = 0; round < warmUpRounds; round++) for (const phase of phases) await load(phase);
  const rows = await measure(phases, {
    rounds,
    reversesEvenRounds: true,
    signal: scope.signal,
    say,
    describe: ({ pattern, app }) => `${pattern.name} on ${app.store}`,
    pidsOf: () => [],
    load,
  });
  const failures = rows.map(summarize).reduce((sum, { errors, wrong }) => sum + errors + wrong, 0);
  if (failures > 0) process.exitCode = 1;
  return `${[onRedis, ...baselines].map((other) => formatTable(rows, onQuorate, other)).join('\n\n')}

express-session on Node.js ${process.versions.node}, 1 KiB sessions, ${callers} callers, medians of ${rounds} rounds, ${failures} failed requests.
Quorate: three nodes at QUORUM. Redis ${redis.version}: one server without replicas, \`appendfsync always\`, through connect-redis.
Touch skipped: with \`touchAfterMs\`, Quorate renews a session at most once a minute; with \`disableTouch\`, a read never renews it on Redis.`;
});

/** Starts the application on a store, with the client of a built checkout. */
async function startApp(scope: RunScope, store: string, url: string, build: string): Promise<App> {
  const [port] = await freePorts(1);
  const program = fileURLToPath(new URL('./app-main.js', import.meta.url));
  const server = new ServerProcess({
    name: `the application on ${store}`,
    args: [program, String(port), url, build],
    onLog: (line) => say(`${store} | ${line}`),
  });
  scope.defer(() => server.kill());
  await server.start();
  const agent = new Agent({ keepAlive: true });
  scope.defer(() => agent.destroy());
  const send = async (route: string, cookie: string): Promise<IncomingMessage> => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const target = { agent, host, port, path: `/${route}`, headers: { cookie } };
      get(target, resolve).on('error', reject);
    });
    // express-session withholds the last byte of the body until the store has finished.
    await once(response.resume(), 'end');
    return response;
  };
  return { store, send, idle: [] };
}

/** Takes an idle session, or logs in. The warm-up thereby creates as many sessions as the rate needs. */
async function takeSession(clock: Clock, { pattern, app }: Phase): Promise<string> {
  const { idle, send } = app;
  // The idle time makes no difference to a skipped touch, whose rate would need many more logins.
  const isIdle =
    pattern.route === 'skip' || clock.monotonicMs() - Number(idle[0]?.sinceMs) >= idleMsMin;
  const session = isIdle ? idle.shift() : undefined;
  return (
    session?.cookie ?? (await send('login', '')).headers['set-cookie']?.[0]?.split(';')[0] ?? ''
  );
}

async function runPhase(
  { clock, signal }: RunScope,
  { pattern, app }: Phase,
  length: number,
  durationMs: number,
): Promise<Figures> {
  const leave = (cookie: string) => app.idle.push({ cookie, sinceMs: clock.monotonicMs() });
  const cookies = await Promise.all(
    Array.from({ length }, () => takeSession(clock, { pattern, app })),
  );
  const clients = cookies.map((first) => {
    const caller = { cookie: first, requests: 0, call };
    async function call(): Promise<boolean> {
      const { statusCode } = await app.send(pattern.route, caller.cookie);
      if (++caller.requests % pattern.visitLength === 0) {
        leave(caller.cookie);
        caller.cookie = await takeSession(clock, { pattern, app });
      }
      return statusCode === 200;
    }
    return caller;
  });
  const load = new Load(clock, { signal });
  await load.callFor(clients, 1, durationMs, () => 0);
  for (const { cookie } of clients) leave(cookie);
  return loadStatsOf(load.outcome());
}

/** Compares two applications in each pattern that both have run. */
function formatTable(rows: readonly Row<Phase>[], ownApp: App, otherApp: App): string {
  const pairs = patterns.flatMap((pattern) => {
    const [own, other] = [ownApp, otherApp].map((app) =>
      rows.find(({ phase }) => phase.pattern === pattern && phase.app === app),
    );
    return own && other ? [{ name: pattern.name, own, other }] : [];
  });
  return markdownTable(
    [
      { head: 'Requests', cell: ({ name }) => name, isText: true },
      { head: 'Quorate requests/s', cell: ({ own }) => summarize(own).callsPerSecond },
      {
        head: `${otherApp.store} requests/s`,
        cell: ({ other }) => summarize(other).callsPerSecond,
      },
      { head: 'Ratio', cell: ({ own, other }) => ratioTo(own, other), digits: 2 },
      { head: 'Range', cell: ({ own, other }) => formatRatioRange(ratioRange(own, other)) },
      { head: 'Quorate p99 ms', cell: ({ own }) => summarize(own).p99Ms, digits: 1 },
      { head: `${otherApp.store} p99 ms`, cell: ({ other }) => summarize(other).p99Ms, digits: 1 },
    ],
    pairs,
  );
}
