/** Which nodes may join a cluster that has users. */
import assert from 'node:assert/strict';
import { appendFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import { type LogData, silentLogger } from '../../src/runtime/logger.ts';
import { SystemClock } from '../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../src/runtime/system-random.ts';
import { probeAuthentication } from '../../src/server/api/probe-authentication.ts';
import type { QuorateNodeOptions } from '../../src/server/node/node-options.ts';
import { PeerIdentity } from '../../src/server/node/peer-identity.ts';
import { QuorateNode } from '../../src/server/node/quorate-node.ts';
import { summarizeHealth } from '../../src/server/status/health-summary.ts';
import { CertificateFolder } from '../../src/tls/certificate-folder.ts';
import { readIdentity } from '../../src/tls/identity-files.ts';
import { ClusterCertificates } from '../support/cluster-certificates.ts';
import { freePorts, temporaryFolder, until } from '../support/processes.ts';

const host = '127.0.0.1';
const folder = temporaryFolder();
const certificates = new ClusterCertificates(folder.path);
const usersFile = join(folder.path, 'users.txt');
const [seedPort = 0, port = 0] = await freePorts(2);
const joining = { join: `${host}:${seedPort}`, host, port };
const audited: (LogData | undefined)[] = [];
const running: QuorateNode[] = [];

async function start(node: string, options: Partial<QuorateNodeOptions>): Promise<QuorateNode> {
  const log = (event: string, data?: LogData) => void (event === 'audit' && audited.push(data));
  const tls = options.tls ?? { certificate: certificates.node(node), isRequired: true };
  const opened = await QuorateNode.open(
    { logger: { ...silentLogger, info: log, warn: log } },
    { node, replicas: [], mode: 'BOTH', dataDirectory: join(folder.path, node), tls, ...options },
  );
  running.push(opened);
  await opened.start();
  return opened;
}

function pastIssuer(): CertificateFolder {
  const components = {
    clock: new SystemClock(() => -700 * 86_400_000),
    random: new SystemRandom(),
  };
  return new CertificateFolder(components, join(folder.path, 'certificates'), 'quorate');
}

function expiredUser(name: string): string {
  const issuer = pastIssuer();
  issuer.complete([], [name]);
  return issuer.pathOf('user', name);
}

function expiredTls(name: string) {
  const issuer = pastIssuer();
  const certificate = issuer.pathOf('node', name);
  rmSync(certificate, { force: true });
  issuer.complete([{ name, host, port }], []);
  return { certificate, isRequired: true };
}

const outcomesOf = (node: string) =>
  audited
    .filter((event) => event?.['user'] === `quorate://quorate/node/${node}`)
    .map((event) => event?.['outcome']);

describe('a cluster with users', () => {
  before(async () => {
    writeFileSync(usersFile, 'user tester admin\n#!revoke node retired 2999-01-01T00:00:00Z\n');
    await start('seed', { usersFile, replicas: [{ name: 'seed', host, port: seedPort }] });
  });
  after(async () => {
    await Promise.all(running.map((node) => node.kill()));
    folder.remove();
  });

  it('refuses a new node without users', async () => {
    await assert.rejects(start('open', joining), /start it with --users/);
    assert.deepEqual(outcomesOf('open'), ['refused']);
  });

  it('refuses a new node with an expired certificate', async () => {
    await assert.rejects(
      start('old', { ...joining, usersFile, tls: expiredTls('old') }),
      /of old has expired/,
    );
    assert.deepEqual(outcomesOf('old'), ['refused']);
  });

  it('refuses a node with a revoked certificate', async () => {
    await assert.rejects(start('retired', { ...joining, usersFile }), /rejected certificate/);
    assert.deepEqual(outcomesOf('retired'), ['refused']);
  });

  it('lets a member restart without users and with an expired certificate, and warns', async (context) => {
    const client = new NodeClient(joining.join, { certificate: certificates.client() });
    context.after(() => client.close());
    const warnings = async () => (await client.describeCluster()).warnings.join();
    const member = await start('member', { ...joining, usersFile });
    assert.equal(await warnings(), '');
    await member.stop();
    await start('member', { ...joining, tls: expiredTls('member') });
    await until('the seed warns', async () => /member runs without --users/.test(await warnings()));
    assert.match(await warnings(), /the certificate of member has expired/);
    assert.deepEqual(outcomesOf('member'), ['allowed', 'allowed']);
  });

  it('tells from outside whether a node requires authentication', async () => {
    const identity = { current: readIdentity({ certificate: certificates.node('seed') }) };
    const credentials = new PeerIdentity(
      { identity, isRequired: true },
      'quorate',
    ).credentialsFor();
    const probe = (at: number) =>
      probeAuthentication(`${host}:${at}`, credentials, Date.now() + 5_000);
    assert.deepEqual([await probe(seedPort), await probe(port)], [true, false]);
  });

  it("warns of a client's expired certificate, and names a revoked member", async (context) => {
    const client = new NodeClient(joining.join, { certificate: certificates.client() });
    const late = new NodeClient(joining.join, { certificate: expiredUser('late') });
    context.after(() => [client, late].map((each) => each.close()));
    await assert.rejects(late.describeCluster());
    const { warnings } = await client.describeCluster();
    assert.match(warnings.join(), /user late has a certificate that expired/);
    appendFileSync(usersFile, '#!revoke node member 2999-01-01T00:00:00Z\n');
    await until('status names the revocation', async () => {
      const { advice = '' } = summarizeHealth(await client.describeCluster());
      return /^The certificate of member has been revoked/.test(advice) && !/network/.test(advice);
    });
  });
});
