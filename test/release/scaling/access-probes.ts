/** Requests to a cluster with TLS, whose users file grows. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RunScope } from '../../../bench/support/run-scope.ts';
import { issueCertificates } from '../../../bench/support/servers/certificates.ts';
import { ListRequest } from '../../../generated/quorate/v1/key_value.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { http } from '../limits/clients.ts';
import { times } from '../limits/dataset.ts';
import { usersFile } from './file-probes.ts';
import { assertCount, keyAt, repeat, tally } from './inputs.ts';
import {
  clientProbe,
  commandProbe,
  grpcProbe,
  httpProbe,
  type Probe,
  type ProbeScope,
  type Suite,
  sizeAt,
  type Traits,
} from './probe.ts';
import type { Stage } from './stage.ts';
import { listOverHttp } from './stored-key-probes.ts';

const users = { dimension: 'users', usual: 2_000 } as const;
const grants = { dimension: 'grants', usual: 100 } as const;
const requests = 100;
const pollMs = 100;
const reloadPollsMax = 600;
const tenantKey = (index: number) => `${keyAt('tenant:', index)}:plan`;

let secrets = 0;

/** Replaces the users file, and waits until every node accepts the new token of the probes' user. */
async function deploy(stage: Stage, scope: RunScope, content: string): Promise<void> {
  const path = join(stage.scope.folder, 'users.txt');
  const secret = `token-${secrets++}`.padEnd(43, 'x');
  const hash = createHash('sha256').update(secret).digest('hex');
  writeFileSync(`${path}.new`, `${content}user bench admin\nuser ada shared sha256:${hash}\n`);
  renameSync(`${path}.new`, path);
  if (stage.login === undefined) {
    const certificates = issueCertificates(stage.scope, 3);
    await stage.start(3, { certificates, flags: `--users='${path}'` });
    stage.login = { certificate: certificates.ca, secret };
  }
  stage.login = { ...stage.login, secret };
  for (const node of stage.addresses.keys()) {
    const client = stage.nodeClient(scope, node);
    for (let polls = 0; !(await client.locate('key').catch(() => false)); polls++) {
      assert.ok(polls < reloadPollsMax && !scope.signal.aborted, 'a node did not load the users');
      await sleep(scope.clock, pollMs);
    }
  }
}

/** Stores one key under each grant of the probes' user. */
async function storeTenants(stage: Stage, count: number): Promise<void> {
  const client = stage.nodeClient(stage.scope);
  await repeat(count, (index) => client.put(tenantKey(index), { kind: 'text', text: 'free' }));
}

function singleKeyProbes(traits: Traits): readonly Probe[] {
  return [
    clientProbe('put, get (with a token)', traits, ({ client }) =>
      repeat(requests, async () => {
        await client.put(tenantKey(0), 'free');
        assert.equal(await client.get(tenantKey(0)), 'free');
      }),
    ),
    httpProbe('GET /v1/keys/{key} (with a token)', traits, async (scope) => {
      const send = await scope.stage.sender(scope);
      const request = http(`/v1/keys/${tenantKey(0)}`);
      await repeat(requests, async () => assert.equal(String(await send(request)), 'free'));
    }),
  ];
}

function reload(scope: ProbeScope, userCount: number, grantCount: number): Promise<void> {
  return deploy(scope.stage, scope, usersFile(userCount, grantCount));
}

export const userSuite: Suite = {
  grow: async (stage, factor) => {
    await deploy(stage, stage.scope, usersFile(sizeAt(users.usual, factor), 1));
    await storeTenants(stage, 1);
  },
  probes: [
    ...singleKeyProbes(users),
    commandProbe('replica (reload of the users file)', users, (scope) =>
      reload(scope, scope.size, 1),
    ),
    commandProbe('replica (reload, with as many grants)', { ...users, usual: 400 }, (scope) =>
      reload(scope, scope.size, scope.size),
    ),
  ],
};

export const grantSuite: Suite = {
  grow: async (stage, factor) => {
    const count = sizeAt(grants.usual, factor);
    await deploy(stage, stage.scope, usersFile(0, count));
    await storeTenants(stage, count);
  },
  probes: [
    ...singleKeyProbes(grants),
    commandProbe('list', grants, async ({ quorate, size }) =>
      assertCount(await quorate(['list', 'tenant:']), ':plan', size),
    ),
    httpProbe('GET /v1/keys', grants, async (scope) =>
      assert.equal(await listOverHttp(scope, 'tenant:'), scope.size),
    ),
    grpcProbe('List (in reverse)', grants, async (scope) => {
      const keys = { $case: 'prefix', value: 'tenant:' } as const;
      const request = ListRequest.fromPartial({ keys, keysOnly: true, reverse: true });
      const pages = scope.stage.nodeClient(scope).list(request);
      assert.equal(await tally(pages, ({ entries }) => entries.length), scope.size);
    }),
    clientProbe('watch (a change under each grant)', grants, async ({ client, size }) => {
      let puts = 0;
      for await (const { type } of client.watch({ prefix: 'tenant:', includeCurrent: true })) {
        if (type === 'current') await client.putMany(times(size, (at) => [tenantKey(at), 'free']));
        if (type === 'put' && ++puts === 2 * size) break;
      }
    }),
  ],
};
