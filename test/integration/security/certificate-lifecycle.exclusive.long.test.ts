/** Renewal under load, revocation and write auditing on a real cluster. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { userCommand } from '../../../src/cli/commands/user-command.ts';
import { QuorateClient } from '../../../src/client/quorate-client.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { until } from '../../support/processes.ts';
import { describeLapsedCertificates } from '../../support/security/lapsed-certificates.ts';
import { SecureCluster } from '../../support/security/secure-cluster.ts';

const hourMs = 3_600_000;
let cluster: SecureCluster;
let usersFile: string;

before(async () => {
  cluster = await SecureCluster.start(({ folder }) => {
    usersFile = join(folder.path, 'users.txt');
    writeFileSync(usersFile, 'user ada admin');
    return { usersFile, auditedPrefixes: ['config:'] };
  });
});
after(() => cluster.stop());

const revoke = (file: string) => runLine([userCommand], `user revoke ${file} --users ${usersFile}`);
const ada = () => ({ certificate: cluster.certificate('users/ada') });

describeLapsedCertificates({
  version: 'this build',
  load: async () => ({ QuorateClient }),
});

describe('the audit log', () => {
  it('has writes under the audited prefixes, without values, and ring actions', async () => {
    const options = { ...ada(), target: `127.0.0.1:${cluster.nodes[0]?.port}`, timeoutMs: 5_000 };
    const call = async (method: string, request: object) => {
      for await (const _ of callInJson(method, request, options));
    };
    for (const textKey of ['config:a', 'other']) {
      await call('KeyValueService/Put', { textKey, value: 'hidden' });
      await call('KeyValueService/Get', { textKey });
      await call('KeyValueService/Delete', { textKey });
      await call('ClusterService/ImportEntries', {
        entries: [{ textKey, value: 'hidden', version: '01a2833283480000-replica1' }],
        asNew: true,
      });
    }
    await assert.rejects(
      call('ClusterService/ChangeRing', { action: 'ACTION_LEAVE', node: 'replica1', planId: 'p' }),
    );
    const allowed = /^audit {"outcome":"allowed","user":"ada","peer":"[\d.:]+","method":(.*)}$/;
    assert.deepEqual(
      cluster.log.flatMap((line) => allowed.exec(line)?.[1] ?? []),
      [
        '"Put","key":"config:a"',
        '"Delete","key":"config:a"',
        '"ImportEntries"',
        '"ImportEntries","key":"config:a"',
        '"ImportEntries"',
        '"ChangeRing","action":"leave","member":"replica1","planId":"p"',
      ],
    );
  });
});

describe('a revoked node', () => {
  it('loses its links in both directions until it has a new certificate', async () => {
    const client = cluster.client(ada());
    const peer = async () => (await client.describeCluster()).nodes[2];
    cluster.log.length = 0;
    await revoke(cluster.certificate('nodes/replica2'));
    await until('it is not dialed', async () => /revoked/.test((await peer())?.problem ?? ''));
    await until('it is not served', () =>
      /node\/replica2".*"Connect".*revoked/.test(cluster.log.join('\n')),
    );
    assert.match(cluster.log.join(), /"revoked":"node\/replica2"/);
    cluster.issue('node', 'replica2', {
      fromMs: Date.now() - 60_000,
      untilMs: Date.now() + hourMs,
    });
    await until('it is back', async () => (await peer())?.liveness === 'up');
  });
});
