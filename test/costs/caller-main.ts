/**
 * `node caller-main.js PROGRAM URL`: calls a cluster with the typed client of the build that contains
 * PROGRAM. Runs each {@link Load} that it reads from stdin, and then prints a line. Exits if a call fails.
 */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import session, { type SessionData } from 'express-session';
import { testSeed } from '../support/seed.ts';
import { SeededRandom } from '../support/simulated-time.ts';

export interface Load {
  readonly workload: keyof typeof workloads;
  readonly callers: number;
  readonly calls: number;
}

const [program = '', url = ''] = process.argv.slice(2);
const load = (path: string) => import(new URL(`../client/${path}`, pathToFileURL(program)).href);
const { QuorateClient }: typeof import('../../src/client/index.ts') = await load('index.js');
const { sessionStore }: typeof import('../../src/client/adapters/express-session.ts') = await load(
  'adapters/express-session.js',
);

const client = await QuorateClient.connect(url, { timeoutMs: 30_000 });
const store: session.Store = sessionStore(session, client);
const [getSession, setSession] = [
  promisify(store.get.bind(store)),
  promisify(store.set.bind(store)),
];
const random = new SeededRandom(testSeed);
const keys = Array.from({ length: 5_000 }, (_, index) => `key${index}`);
const value = 'v'.repeat(100);
const hourMs = 3_600_000;
const versions: string[] = [];

const workloads = {
  async 'get or put'(): Promise<void> {
    if (random.fraction() < 0.5) await client.put(random.pick(keys), value);
    else assert.equal(await client.get(random.pick(keys)), value);
  },
  async 'conditional put'(caller: number): Promise<void> {
    const key = `cas${caller}`;
    const ifVersion = versions[caller] ?? (await client.put(key, value)).version;
    const result = await client.put(key, value, { ifVersion });
    assert.ok(result.applied);
    versions[caller] = result.version;
  },
  async 'session save'(caller: number): Promise<void> {
    const id = `session${caller}`;
    const cookie = { originalMaxAge: hourMs, expires: new Date(Date.now() + hourMs) };
    const profile = String(random.fraction()).padEnd(900);
    const loaded = (await getSession(id)) ?? ({} as SessionData);
    await setSession(id, Object.assign(loaded, { cookie, profile }));
  },
};

await client.putMany(keys.map((key) => [key, value] as const));
for await (const line of createInterface(process.stdin)) {
  const { workload, callers, calls }: Load = JSON.parse(line);
  let started = 0;
  const runCaller = async (_: unknown, caller: number) => {
    while (started++ < calls) await workloads[workload](caller);
  };
  await Promise.all(Array.from({ length: callers }, runCaller));
  process.stdout.write('done\n');
}
await client.close();
