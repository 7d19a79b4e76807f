/**
 * The authorization matrix: every kind of caller against every RPC and HTTP route. Both lists come
 * from the server's definitions, so a new RPC or route needs its expected permissions here.
 */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import { QuorateClient } from '../../../src/client/quorate-client.ts';
import type { Credentials } from '../../../src/client/transport/credentials.ts';
import { dynamicMethods } from '../../../src/client/transport/dynamic-call.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { readTextFile } from '../../../src/runtime/text-file.ts';
import { httpRoutes } from '../../../src/server/api/http/routes/routes.ts';
import { hashOf } from '../../../src/tls/secret.ts';
import { methods, type Verb } from '../../../src/wire/schema/methods.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { SingleReplicaEngine } from '../../support/network/http-test-server.ts';
import {
  type SharedPortProxy,
  startSharedPortProxy,
} from '../../support/network/shared-port-proxy.ts';
import { until } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { clusterName, SecureCluster } from '../../support/security/secure-cluster.ts';

let users = `
role reader  read        cart:
role writer  write       cart:
role locker  read,write  lock:own
role blind   write       lock:
user locker  locker      sha256:${hashOf('of locker')}
user blind   blind       sha256:${hashOf('of blind')}
user reader  reader      sha256:${hashOf('of reader')}
user writer  writer
user ops     admin       sha256:${hashOf('of ops')}
user old     admin
role jobs    read        lock:job
user jobs    jobs        sha256:${hashOf('of jobs')}
`;

let cluster: SecureCluster;
/** One node with a worker process and one without, directly and through the proxies. */
let targets: readonly string[];
let proxies: readonly SharedPortProxy[];
/** Administrators that stay connected from the source port of each proxy. */
let neighbours: readonly NodeClient[];
const dayMs = 86_400_000;
/** A lease on a lock that only the admin may use. */
let lease: string;

before(async () => {
  cluster = await SecureCluster.start(
    ({ folder }) => {
      const usersFile = join(folder.path, 'users.txt');
      writeFileSync(usersFile, users);
      return { usersFile, host: '0.0.0.0' };
    },
    ['writer', 'replica1', 'stranger', 'ops'],
  );
  const ports = cluster.nodes.slice(0, 2).map(({ port }) => port);
  proxies = skipWithoutLinux ? [] : await Promise.all(ports.map(startSharedPortProxy));
  targets = [...ports.map((port) => `127.0.0.1:${port}`), ...proxies.map(({ address }) => address)];
  const certificate = cluster.certificate('users/ops');
  neighbours = proxies.map(({ address }) => new NodeClient(address, { certificate }));
  cluster.makeCertificates('foreign', clusterName, ['ops']);
  // An expired certificate from the same CA as the others.
  cluster.makeOldCertificate('old', 400 * dayMs);
  const ops = cluster.client(callers['an admin']?.() ?? {});
  const value = { kind: 'text', text: 'there' } as const;
  for (const key of ['cart:1', 'price:1']) await ops.put(key, value);
  lease = await leaseOf('admin', callers['an admin']?.() ?? {});
});
after(() => {
  for (const each of [...neighbours, ...proxies]) each.close();
  return cluster.stop();
});
for (const hook of [beforeEach, afterEach])
  hook(() => Promise.all(neighbours.map((neighbour) => neighbour.get('price:1'))));

const callers: Readonly<Record<string, () => Credentials>> = {
  nobody: () => ({ certificate: cluster.authority }),
  'somebody with a wrong secret': () => ({ certificate: cluster.authority, secret: 'guess' }),
  'a reader of cart:': () => ({ certificate: cluster.authority, secret: 'of reader' }),
  'a writer of cart:': () => ({ certificate: cluster.certificate('users/writer') }),
  'an admin': () => ({ certificate: cluster.certificate('users/stranger'), secret: 'of ops' }),
  'a user who is not in the file': () => ({ certificate: cluster.certificate('users/stranger') }),
  'a user called like a node': () => ({ certificate: cluster.certificate('users/replica1') }),
  'a node': () => ({ certificate: cluster.certificate('nodes/replica1') }),
  'an admin whose certificate has run out': () => ({
    certificate: cluster.certificate('users/old'),
  }),
};

const known = ['a reader of cart:', 'a writer of cart:', 'an admin'];
const allowed: Readonly<Record<Verb, readonly string[]>> = {
  read: ['a reader of cart:', 'an admin'],
  write: ['a writer of cart:', 'an admin'],
  status: known,
  admin: ['an admin'],
  each: [],
};

/** Requests for the methods that do not accept an empty message. */
const requests = (key: string): Readonly<Record<string, unknown>> => ({
  Get: { textKey: key },
  Put: { textKey: key, value: 'x' },
  Delete: { textKey: key },
  // Increment returns the sum, so it needs both read and write permission.
  Increment: { textKey: `${key}:count` },
  // Expire reveals whether the key exists, so it needs both too.
  Expire: { textKey: key, persist: true },
  // A transaction reads each of its keys.
  Transact: { steps: [{ textKey: `${key}:step`, delete: true }] },
  List: { prefix: key },
  Watch: { prefix: key, includeCurrent: true },
  LocateKey: { textKey: key },
  Acquire: { name: key, noWait: true },
  Renew: { lease },
  Release: { lease },
});

async function leaseOf(name: string, credentials: Credentials, timeoutMs = 5_000): Promise<string> {
  const options = { ...credentials, target: targets[0] ?? '', timeoutMs };
  for await (const grant of callInJson('quorate.v1.LockService/Acquire', { name }, options))
    return (grant as { lease: string }).lease;
  return assert.fail();
}

/** @returns why the nodes denied access; `undefined` if they did not, even if the call failed. */
async function refusalOf(name: string, credentials: Credentials, key: string) {
  const asked = targets.map((target) => refusalBy(target, name, credentials, key));
  const [refusal, ...others] = await Promise.all(asked);
  for (const other of others) assert.equal(other, refusal, `${name} on every target`);
  return refusal;
}

async function refusalBy(target: string, name: string, credentials: Credentials, key: string) {
  const body = requests(key)[name.replace(/.*\//, '')] ?? {};
  try {
    for await (const _ of callInJson(name, body, {
      ...credentials,
      target,
      timeoutMs: 5_000,
    })) {
      return undefined;
    }
  } catch (error: unknown) {
    const { code } = QuorateError.from(error);
    assert.notEqual(code, 'CONNECTION_FAILED');
    if (['UNAUTHENTICATED', 'PERMISSION_DENIED'].includes(code)) return code;
  }
  return undefined;
}

if (skipWithoutLinux)
  it('permissions hold on connections that share a source port', { skip: skipWithoutLinux });

describe('each method', () => {
  for (const [who, credentials] of Object.entries(callers)) {
    it(`enforces the permissions of ${who}`, async () => {
      const expected = known.includes(who) ? 'PERMISSION_DENIED' : 'UNAUTHENTICATED';
      for (const name of dynamicMethods()) {
        const method = Object.values(methods).find(({ path }) => path === `/${name}`);
        // Load balancers check health without credentials.
        const isPublic = name.startsWith('grpc.health.');
        assert.ok(method !== undefined || isPublic, name);
        if (method === undefined) {
          assert.equal(await refusalOf(name, credentials(), ''), undefined, `${who}, ${name}`);
          continue;
        }
        const isAllowed =
          allowed[method.verb].includes(who) &&
          !(/Increment|Expire|Transact|LockService/.test(name) && who !== 'an admin');
        const refusal = await refusalOf(name, credentials(), 'cart:1');
        assert.equal(refusal, isAllowed ? undefined : expected, `${who}, ${name}`);
        // The role grants no access to other keys.
        if (method.verb !== 'read' && method.verb !== 'write') continue;
        const elsewhere = await refusalOf(name, credentials(), 'price:1');
        assert.equal(elsewhere, who === 'an admin' ? undefined : expected, `${who}, ${name}`);
      }
    });
  }

  it('of LockService needs read and write permission on the key of the lock', async () => {
    const as = (user: string) => ({ certificate: cluster.authority, secret: `of ${user}` });
    const refusal = (method: string, user: string) =>
      refusalOf(`quorate.v1.LockService/${method}`, as(user), 'own');
    assert.equal(await refusal('Release', 'locker'), 'PERMISSION_DENIED');
    lease = await leaseOf('own', as('locker'));
    for (const method of ['Acquire', 'Renew', 'Release']) {
      assert.equal(await refusal(method, 'blind'), 'PERMISSION_DENIED');
      assert.equal(await refusal(method, 'locker'), undefined);
    }
  });

  it('is authorized per call in a pipeline', async () => {
    const options = { ...callers['a reader of cart:']?.(), connectTimeoutMs: 5_000 };
    const client = await QuorateClient.connect(`quorate://${targets[0]}`, options);
    const calls = ['cart:2', 'price:1', 'cart:3'].map((key) => client.get(key));
    const outcomes = await Promise.allSettled(calls);
    await client.close();
    assert.deepEqual(
      outcomes.map(({ status }) => status),
      ['fulfilled', 'rejected', 'fulfilled'],
    );
  });
});

/** Asks for a path over HTTPS. @returns the status. */
async function statusOf(method: string, path: string, credentials: Credentials) {
  const asked = targets.map((target) => statusBy(target, method, path, credentials));
  const [status = 0, ...others] = await Promise.all(asked);
  for (const other of others) assert.equal(other, status, `${method} ${path} on every target`);
  return status;
}

function statusBy(
  target: string,
  method: string,
  path: string,
  { certificate = '', secret }: Credentials,
) {
  const pem = readTextFile(certificate);
  const own = pem.includes('PRIVATE KEY') && { key: pem, cert: pem };
  return new Promise<number>((resolve, reject) => {
    const headers = {
      ...(secret !== undefined && { authorization: secret && `Bearer ${secret}` }),
      'content-type': 'application/json',
    };
    const options = { ca: readTextFile(cluster.authority), ...own, method, headers, agent: false };
    const asked = request(`https://${target}${path}`, options, (response) => {
      resolve(response.statusCode ?? 0);
      response.destroy();
    });
    asked.on('error', reject).end(['PUT', 'POST'].includes(method) ? '{}' : undefined);
  });
}

const metrics = { text: async () => '', activity: { samplesAfter: () => [] } };
const routes = httpRoutes({
  engine: new SingleReplicaEngine(),
  logger: silentLogger,
  metrics,
  joinError: () => undefined,
});

/** Routes that access keys. */
const keyPaths = /^\/(v1\/(keys|watch)|get|put|delete)\b/;

describe('each HTTP route', () => {
  for (const [who, credentials] of Object.entries(callers)) {
    it(`enforces the permissions of ${who}`, async () => {
      for (const { method, path, isPublic } of routes) {
        // These routes expose the RPCs, which are tested above.
        if (path.endsWith('{method}')) continue;
        const isOfKeys = keyPaths.test(path);
        const verb = method === 'GET' ? 'read' : 'write';
        const isAllowed = isOfKeys ? allowed[verb].includes(who) : known.includes(who);
        const asked = path.replace('{key}', 'cart:1').replace('{file}', 'main.js');
        const query = /^\/(get|delete)$/.test(path) ? '?key=cart:1' : '';
        const status = await statusOf(method, asked + query, credentials());
        const refusal = known.includes(who) ? 403 : 401;
        const isRefused = status === 401 || status === 403;
        const what = `${who}, ${method} ${path}: ${status}`;
        if (isPublic === true || isAllowed) assert.equal(isRefused, false, what);
        // An authorized caller may still get 400 for an invalid body.
        else if (!(isOfKeys && status === 400)) assert.equal(status, refusal, what);
      }
    });
  }

  it("accepts a certificate beside the signed-out dashboard's empty Authorization header", async () => {
    const credentials = { certificate: cluster.certificate('users/ops'), secret: '' };
    assert.equal(await statusOf('GET', '/dashboard/state', credentials), 200);
  });
});

describe('quorate locks', () => {
  const run = (secret: string) =>
    runLine(clientCommands, 'locks -o raw', {
      server: targets[0] ?? '',
      certificate: cluster.authority,
      secret,
    });

  it('lists the readable locks and names the kind that it omits', async () => {
    const ops = cluster.client(callers['an admin']?.() ?? {});
    for (const key of ['lock:job', 'lock:other', 'lead:job']) {
      await ops.put(key, { kind: 'json', json: { holder: 'db1:id' } });
    }
    const { code, stdout, stderr } = await run('of jobs');
    assert.deepEqual([code, stdout], [0, 'lock\tjob\tdb1\tnever\t0']);
    assert.match(stderr, /elections are omitted/);
  });

  it('fails for a user who may read neither locks nor elections', async () => {
    const message = /may not read any locks or elections/;
    await assert.rejects(run('of reader'), { code: 'PERMISSION_DENIED', message });
  });
});

describe('a users file that changes', () => {
  it('denies a lock to a waiter that has lost its role, and frees the lock', async () => {
    const admin = callers['an admin']?.() ?? {};
    const as = { certificate: cluster.authority, secret: 'of locker' };
    lease = await leaseOf('own/revoked', admin);
    const denied = assert.rejects(leaseOf('own/revoked', as, 30_000), {
      code: 'PERMISSION_DENIED',
    });
    const queue = () => cluster.client(admin).get('lock:own/revoked#quorate-waiters');
    await until('it waits', async () => (await queue()).value !== undefined);
    users = users.replace('lock:own', 'lock:other');
    writeFileSync(join(cluster.folder.path, 'users.txt'), users);
    const check = (target: string) => refusalBy(target, 'LockService/Acquire', as, 'own/revoked');
    await until('the role is gone', async () =>
      (await Promise.all(targets.map(check))).every(Boolean),
    );
    await refusalOf('LockService/Release', admin, '');
    await denied;
    assert.ok(await leaseOf('own/revoked', admin));
    // A node that has not reloaded yet would log this change together with that of the next test.
    const reloads = () => cluster.log.filter((event) => event.includes('"changed":"locker"'));
    await until('every node has reloaded', () => reloads().length >= cluster.nodes.length);
    cluster.log.length = 0;
  });

  it('applies to open streams and logs added and removed users', async () => {
    const usersFile = join(cluster.folder.path, 'users.txt');
    const reader = {
      ...callers['a reader of cart:']?.(),
      target: targets[0] ?? '',
      timeoutMs: 20_000,
    };
    const watch = callInJson('KeyValueService/Watch', { prefix: '' }, reader);
    const ops = cluster.client(callers['an admin']?.() ?? {});
    const seen: string[] = [];
    const follow = async () => {
      for await (const news of watch) {
        const { changes = [] } = news as { readonly changes?: readonly { textKey: string }[] };
        seen.push(...changes.map(({ textKey }) => textKey));
        if (seen.length === 1) {
          writeFileSync(usersFile, `${users.replace(/^user reader .*$/m, '')}user eve status\n`);
        }
        await new Promise((resolve) => setTimeout(resolve, 50));
        const value = { kind: 'text', text: String(seen.length) } as const;
        for (const key of ['price:9', 'cart:9']) await ops.put(key, value);
      }
    };
    await assert.rejects(follow(), { code: 'UNAUTHENTICATED' });
    assert.deepEqual([...new Set(seen)], ['cart:9']);
    const line = cluster.log.find((event) => event.includes('users changed')) ?? '';
    assert.match(line, /"added":"eve","removed":"reader","changed":""/);
    assert.doesNotMatch(cluster.log.join(), /cart|price|of reader|of ops|sha256/);
  });
});
