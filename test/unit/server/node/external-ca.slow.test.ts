import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { after, before, describe, it, type TestContext } from 'node:test';
import { QuorateClient } from '../../../../src/client/index.ts';
import type { Credentials } from '../../../../src/client/transport/credentials.ts';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { followNodeIdentity } from '../../../../src/server/node/node-identity.ts';
import { QuorateNode } from '../../../../src/server/node/quorate-node.ts';
import { CertificateFolder } from '../../../../src/tls/certificate-folder.ts';
import { loadClientIdentity } from '../../../../src/tls/client-identity.ts';
import { expiryWarning } from '../../../../src/tls/expiry.ts';
import { type IdentityFiles, readIdentity } from '../../../../src/tls/identity-files.ts';
import { tlsOptions } from '../../../../src/tls/tls-identity.ts';
import { freePorts, temporaryFolder, until } from '../../../support/processes.ts';
import { ExternalCa, skipWithoutOpenssl } from '../../../support/security/external-ca.ts';

const uri = (path: string) => `URI:quorate://${path}`;
const hourMs = 3_600_000;

async function connect(target: string, credentials: Credentials): Promise<void> {
  const client = new NodeClient(target, credentials);
  await client.connect(20_000).finally(() => client.close());
}

async function serve(context: TestContext, files: IdentityFiles) {
  const names: unknown[] = [];
  const server = createSecureServer(tlsOptions(readIdentity(files)));
  server.on('secureConnection', ({ servername }) => names.push(servername));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => server.close());
  return { names, target: `localhost:${(server.address() as AddressInfo).port}` };
}

describe('certificates from an external CA', { skip: skipWithoutOpenssl }, () => {
  const folder = temporaryFolder();
  let ca: ExternalCa;
  before(() => {
    ca = new ExternalCa(folder.path);
    ca.intermediate('second', 10);
  });
  after(() => folder.remove());

  it('serve a cluster from separate files and from bundles without the root', async (context) => {
    const [a, b, c] = ['a', 'b', 'c'].map((name) =>
      ca.issue(name, uri(`quorate/node/${name}`), { isRsa: name === 'a' }),
    );
    assert.ok(a && b && c);
    const files = {
      a,
      b: { ...b, tlsCa: ca.path('issuing.crt') },
      c: { certificate: ca.concatenate('c.pem', 'c.key', 'c.chain') },
    };
    const ports = await freePorts(3);
    const replicas = Object.keys(files).map((name, index) => ({
      name,
      host: 'localhost',
      port: ports[index] ?? 0,
    }));
    const usersFile = ca.path('users.txt');
    writeFileSync(usersFile, 'user ada admin\n');
    await Promise.all(
      Object.entries(files).map(async ([node, own]) => {
        const options = {
          node,
          replicas,
          usersFile,
          tls: { ...own, isRequired: true },
          workers: Number(node === 'b'),
        };
        const opened = await QuorateNode.open(
          { logger: silentLogger },
          { ...options, mode: 'BOTH' },
        );
        context.after(() => opened.kill());
        await opened.start();
      }),
    );
    const ada = ca.issue('ada', uri('quorate/user/ada'), { usages: 'clientAuth' });
    for (const { name, port } of replicas) {
      const client = await QuorateClient.connect(
        `quorate://localhost:${port}?timeout=20s&connect-timeout=20s`,
        { ...ada, coordinator: name },
      );
      context.after(() => client.close());
      await client.put('key', name);
      assert.equal(await client.get('key'), name);
    }
  });

  it('are blamed by both nodes if one lacks clientAuth, until it is replaced', async (context) => {
    const ports = await freePorts(2);
    const replicas = ['good', 'web'].map((name, index) => ({
      name,
      host: '127.0.0.1',
      port: ports[index] ?? 0,
    }));
    const events: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (event) => events.push(event) };
    const starts = replicas.map(async ({ name: node }) => {
      const own = ca.issue(
        node,
        uri(`quorate/node/${node}`),
        node === 'web' ? { usages: 'serverAuth' } : {},
      );
      const tls = { ...own, isRequired: true };
      const opened = await QuorateNode.open({ logger }, { node, replicas, tls, mode: 'BOTH' });
      context.after(() => opened.kill());
      await opened.start();
    });
    await until('the failure lasts', () => events.includes('cannot connect to peer'));
    const user = ca.issue('ops', uri('quorate/user/ops'));
    for (const port of ports) {
      const client = new NodeClient(`127.0.0.1:${port}`, { ...user, timeoutMs: 20_000 });
      const { nodes, warnings } = await client.describeCluster().finally(() => client.close());
      assert.match(nodes.map(({ remedy }) => remedy).join(), /certificate of web.* clientAuth/);
      assert.doesNotMatch(warnings.join(), /firewall/);
    }
    ca.issue('web', uri('quorate/node/web'));
    await Promise.all(starts);
    assert.ok(!events.includes('an address keeps nodes from connecting'));
  });

  it('are checked for cluster and issuer, with SNI', async (context) => {
    const { target, names } = await serve(context, ca.issue('staging', uri('staging/node/a')));
    const user = ca.issue('bob', uri('quorate/user/bob'));
    await connect(target, { ...user, tlsCluster: 'staging' });
    assert.deepEqual(names, ['localhost']);
    await connect(target, { certificate: ca.path('issuing.crt') });
    for (const credentials of [user, { tlsCa: user.tlsCa, tlsCluster: 'quorate' }]) {
      await assert.rejects(
        connect(target, credentials),
        /for cluster staging, but this client expects quorate/,
      );
    }
    const siblingCa = { ...user, tlsCluster: 'staging', tlsCa: ca.path('second.crt') };
    await assert.rejects(connect(target, siblingCa), /does not chain to a trusted CA/);
  });

  it('identify a proxy only under the configured name', async (context) => {
    const files = ca.issue('proxy', 'DNS:kv.test');
    const { tlsCa } = files;
    const { target, names } = await serve(context, files);
    await connect(target, { tlsCa, tlsServerName: 'kv.test' });
    assert.deepEqual(names, ['kv.test']);
    await assert.rejects(connect(target, { tlsCa }), /--tls-server-name/);
    await assert.rejects(
      connect(target, { tlsCa, tlsServerName: 'other.test' }),
      /not valid for other.test/,
    );
    await assert.rejects(
      connect(target, { tlsCa: ca.path('second.crt'), tlsServerName: 'kv.test' }),
      /trusted CA/,
    );
  });

  it('stay in use while a replacement is unusable', (context) => {
    const altName = uri('quorate/node/n');
    const files = ca.issue('n', altName);
    const clock = new SystemClock();
    let nowMs = 0;
    clock.monotonicMs = () => nowMs;
    const reasons: unknown[] = [];
    const logger: Logger = { ...silentLogger, error: (_, data) => reasons.push(data?.['reason']) };
    const warn = context.mock.method(process, 'emitWarning', () => undefined);
    const followed = followNodeIdentity(
      { clock, logger },
      { cluster: 'quorate', kind: 'node', name: 'n' },
      files,
    );
    const serials = () => {
      nowMs += 20_000;
      return [followed.current, loadClientIdentity(files)].map(
        ({ own }) => own?.certificate.serialNumber,
      );
    };
    const original = serials();
    const makeLoop = () => {
      rmSync(files.certificate);
      symlinkSync(files.certificate, files.certificate);
    };
    const replacements = [
      [
        () => writeFileSync(files.certificate, readFileSync(files.certificate).subarray(0, -99)),
        /truncated/,
      ],
      [() => ca.concatenate('n.chain', 'n.crt'), /does not chain/],
      [() => ca.concatenate('n.key', 'second.key'), /matches the private key/],
      [() => ca.issue('n', altName, { usages: 'serverAuth' }), /usage clientAuth/],
      [makeLoop, /ELOOP/],
      [() => rmSync(files.certificate), /ENOENT/],
    ] as const;
    for (const [replace, reason] of replacements) {
      replace();
      assert.deepEqual([serials(), serials()], [original, original]);
      assert.match(String(reasons.at(-1)), reason);
    }
    assert.deepEqual([reasons.length, warn.mock.callCount()], [6, 6]);
    ca.issue('n', altName, { issuer: 'second' });
    for (const serial of serials()) assert.notEqual(serial, original[0]);
  });

  it('cause warnings in proportion to their lifetime, and for their CAs', () => {
    const warningAfter = (files: IdentityFiles, hours: number) =>
      expiryWarning(readIdentity(files), 'n', Date.now() + hours * hourMs);
    const daily = ca.issue('daily', uri('quorate/node/n'));
    assert.equal(warningAfter(daily, 20), undefined);
    assert.match(warningAfter(daily, 23) ?? '', /within a day: renew it at your CA/);
    const yearly = ca.issue('yearly', uri('quorate/node/n'), { issuer: 'second', days: 365 });
    assert.match(warningAfter(yearly, 230) ?? '', /CA certificate "O=Acme, CN=second"/);
  });

  it('are never issued by quorate certificates', () => {
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    const certificates = new CertificateFolder(components, folder.path, 'quorate');
    for (const issuer of ['root', 'issuing']) {
      for (const type of ['crt', 'key']) ca.concatenate(`authority.${type}`, `${issuer}.${type}`);
      assert.throws(() => certificates.complete([], ['eve']), /external CA .*user\/eve/);
      assert.equal(existsSync(certificates.pathOf('user', 'eve')), false);
    }
  });
});
