import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import fs, { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import { issueCertificate } from '../../../src/tls/issue.ts';
import { parseIdentity } from '../../../src/tls/tls-identity.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { skipWithoutTool } from '../../support/requirements.ts';
import { ExternalCa, skipWithoutOpenssl } from '../../support/security/external-ca.ts';

const dayMs = 86_400_000;
const nodes = [
  { name: 'replica0', host: '10.0.0.1', port: 1 },
  { name: 'replica1', host: 'db.example.com', port: 1 },
  { name: 'replica2', host: '2001:db8::1:0.0.0.2', port: 1 },
];

describe('a folder of certificates', () => {
  let folder: ReturnType<typeof temporaryFolder>;
  beforeEach(() => {
    folder = temporaryFolder();
  });
  afterEach(() => folder.remove());

  const path = (file: string) => join(folder.path, file);
  const complete = (users: readonly string[] = [], laterDays = 0, of = nodes) => {
    const clock = new SystemClock(() => laterDays * dayMs);
    const components = { clock, random: new SystemRandom() };
    return new CertificateFolder(components, folder.path, 'shop').complete(of, users);
  };
  const newOnes = (held: ReturnType<typeof complete>) =>
    held.filter(({ isNew }) => isNew).map(({ name }) => name);

  it('has one owner-only file per node and user', () => {
    complete(['ada']);
    for (const file of ['authority.key', 'nodes/replica0.pem', 'users/ada.pem']) {
      assert.equal(statSync(path(file)).mode & 0o777, 0o600, file);
    }
    const { own } = parseIdentity(readFileSync(path('users/ada.pem'), 'utf8'), 'ada.pem');
    assert.deepEqual(own?.name, { cluster: 'shop', kind: 'user', name: 'ada' });
    assert.equal(own.certificate.ca, false);
  });

  it('is not shared by two names on a file system that ignores case', (context) => {
    complete(['ada']);
    const exists = fs.existsSync;
    const ignoringCase = (file: string) => exists(file.replace('Ada.pem', 'ada.pem'));
    context.mock.method(fs, 'existsSync', ignoringCase);
    syncBuiltinESMExports();
    try {
      assert.throws(() => complete(['Ada']), /another user's certificate/);
    } finally {
      context.mock.restoreAll();
      syncBuiltinESMExports();
    }
  });

  it('passes strict openssl verification', { skip: skipWithoutTool('openssl') }, () => {
    complete(['ada']);
    const files = [...nodes.map(({ name }) => `nodes/${name}.pem`), 'users/ada.pem'].map(path);
    const words = ['verify', '-x509_strict', '-CAfile', path('authority.crt'), ...files];
    const { stdout, stderr } = spawnSync('openssl', words, { encoding: 'utf8' });
    assert.equal(stdout, files.map((file) => `${file}: OK\n`).join(''), stderr);
  });

  it('includes the host of each node for host name verification', () => {
    complete();
    const certificates = nodes.map(({ name }) => {
      const file = path(`nodes/${name}.pem`);
      return parseIdentity(readFileSync(file, 'utf8'), file).own?.certificate;
    });
    assert.equal(certificates[0]?.checkIP('10.0.0.1'), '10.0.0.1');
    assert.equal(certificates[0].checkIP('10.0.0.2'), undefined);
    assert.equal(certificates[1]?.checkHost('db.example.com'), 'db.example.com');
    assert.ok(certificates[2]?.checkIP('2001:db8::1:0:2'));
    for (const certificate of certificates)
      assert.equal(certificate?.checkHost('localhost'), undefined);
  });

  const serverName = 'shop.quorate.internal';
  const read = (file: string) => readFileSync(path(file), 'utf8');
  const hasServerName = (file: string) =>
    new X509Certificate(read(file)).checkHost(serverName, { subject: 'never' }) !== undefined;

  it('gives the server name to every node and no user, and keeps their identities apart', () => {
    const all = [...nodes, { name: serverName, host: serverName, port: 1 }];
    complete([serverName], 0, all);
    for (const { name } of all) {
      const file = `nodes/${name}.pem`;
      assert.ok(hasServerName(file), file);
      const { own } = parseIdentity(read(file), file);
      assert.deepEqual(own?.name, { cluster: 'shop', kind: 'node', name });
    }
    assert.equal(hasServerName(`users/${serverName}.pem`), false);
  });

  it('derives a valid server name from any cluster name', () => {
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    const labels = { 'EU_west.1': 'eu-west-1', '-a..b-': 'a-b', '._': 'quorate' };
    for (const [cluster, label] of Object.entries(labels)) {
      new CertificateFolder(components, path(label), cluster).complete(nodes, []);
      assert.equal(
        new X509Certificate(read(`${label}/nodes/replica0.pem`)).subjectAltName,
        `URI:quorate://${cluster}/node/replica0, IP Address:10.0.0.1, DNS:${label}.quorate.internal`,
      );
    }
  });

  it('reissues the node certificates that lack the server name, once', () => {
    const all = [...nodes, { name: serverName, host: '10.0.0.4', port: 1 }];
    complete(['ada'], 0, all);
    const authority = { certificate: read('authority.crt'), key: read('authority.key') };
    const nowMs = new SystemClock().realtimeMs();
    const validity = { fromMs: nowMs, untilMs: nowMs + 365 * dayMs };
    for (const { name, host } of all.slice(1)) {
      const holder = { cluster: 'shop', kind: 'node', name } as const;
      const old = issueCertificate(new SystemRandom(), authority, holder, [host], validity);
      writeFileSync(path(`nodes/${name}.pem`), old.key + old.certificate + authority.certificate);
    }
    assert.deepEqual(newOnes(complete([], 0, all)), ['replica1', 'replica2', serverName]);
    assert.ok(all.every(({ name }) => hasServerName(`nodes/${name}.pem`)));
    assert.deepEqual(newOnes(complete([], 0, all)), []);
  });

  it('keeps the certificates of an external CA', { skip: skipWithoutOpenssl }, () => {
    const authority = new ExternalCa(folder.path);
    const names = 'URI:quorate://shop/node/replica0,IP:10.0.0.1,DNS:nodes.example';
    authority.issue('node', names, { issuer: 'root', days: 365 });
    mkdirSync(path('nodes'));
    authority.concatenate('nodes/replica0.pem', 'node.key', 'node.crt', 'root.crt');
    authority.concatenate('authority.crt', 'root.crt');
    assert.deepEqual(newOnes(complete([], 0, nodes.slice(0, 1))), []);
  });

  it('renews a certificate only within 60 days of expiry or after a host change', () => {
    assert.equal(newOnes(complete(['ada'])).length, 5);
    assert.deepEqual(newOnes(complete([], 300)), []);
    const [first, ...others] = nodes;
    assert.ok(first !== undefined);
    const moved = complete([], 300, [{ ...first, host: '10.0.0.9' }, ...others]);
    assert.deepEqual(newOnes(moved), ['replica0']);
    assert.deepEqual(newOnes(complete([], 310)), ['replica0', 'replica1', 'replica2', 'ada']);
  });

  it('reports expiry without the CA key', () => {
    complete(['ada']);
    rmSync(path('authority.key'));
    assert.deepEqual(newOnes(complete()), []);
    assert.throws(() => complete(['eve']), { message: /cannot read .*authority\.key/ });
  });

  it('refuses to issue with the key of another CA', () => {
    complete(['ada']);
    const key = readFileSync(path('authority.key'));
    rmSync(path('authority.crt'));
    complete();
    writeFileSync(path('authority.key'), key);
    const kept = readFileSync(path('nodes/replica0.pem'), 'utf8');
    const message = /authority\.key does not belong to .*authority\.crt/;
    assert.throws(() => complete([], 310), { code: 'CONFIGURATION', message });
    assert.equal(readFileSync(path('nodes/replica0.pem'), 'utf8'), kept);
  });

  it('reissues all certificates for a new CA', () => {
    complete(['ada']);
    rmSync(path('authority.crt'));
    assert.equal(newOnes(complete()).length, 5);
  });

  it('names an invalid file and the cause', () => {
    complete();
    const file = path('nodes/replica0.pem');
    const pem = readFileSync(file, 'utf8');
    const other = readFileSync(path('nodes/replica1.pem'), 'utf8');
    const [key = ''] = pem.split('-----BEGIN CERTIFICATE');
    const wrong = [
      ['', /no certificate in PEM/],
      [key + other.slice(other.indexOf('-----BEGIN CERT')), /matches the private key/],
      [pem + other, /several keys/],
      [pem.replace('MII', 'AAA'), /malformed/],
    ] as const;
    for (const [text, reason] of wrong) {
      assert.throws(() => parseIdentity(text, file), { code: 'CONFIGURATION', message: reason });
    }
    writeFileSync(file, 'half');
    assert.throws(() => complete(), { message: /replica0\.pem/ });
    assert.ok(existsSync(path('authority.key')));
  });
});
