import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto';
import { isIP, isIPv6 } from 'node:net';
import { QuorateError } from '../base/quorate-error.ts';
import { type CertificateName, formatCertificateName } from '../model/certificate-name.ts';
import type { Random } from '../runtime/random.ts';
import { isIssuedBy, tlsPurposes } from './chain.ts';
import { bits, der, identifier, integer, octets, sequence, set, text, time, yes } from './der.ts';

/**
 * Issues X.509 v3 certificates (RFC 5280), so that setting up a cluster does not require openssl.
 * Keys use the P-256 curve, which every TLS implementation supports.
 */

/** A certificate with its key, both as PEM. */
export interface Issued {
  readonly certificate: string;
  readonly key: string;
}

/** A validity period in Unix milliseconds. */
export interface Validity {
  readonly fromMs: number;
  readonly untilMs: number;
}

const caSubjectPrefix = 'Quorate authority of ';

/** The cluster of a built-in CA; `undefined` for an external CA. */
export function clusterOf({ subject }: X509Certificate): string | undefined {
  const [before, cluster] = subject.split(caSubjectPrefix);
  return before === 'CN=' ? cluster : undefined;
}

/** Creates the self-signed CA of a cluster. */
export function issueAuthority(random: Random, cluster: string, validity: Validity): Issued {
  const { privateKey, publicKey } = generateKeys();
  const subject = `${caSubjectPrefix}${cluster}`;
  return signCertificate(random, {
    subject,
    publicKey,
    validity,
    issuer: { subject, key: privateKey, publicKey },
    privateKey,
    extensions: [
      extension(ids.basicConstraints, sequence(yes), true),
      // keyCertSign and cRLSign.
      extension(ids.keyUsage, bits(Buffer.of(0b0000_0110), 1), true),
    ],
  });
}

/**
 * Issues a node or user certificate.
 *
 * @param hosts subject alternative names, for third-party clients that verify host names.
 */
export function issueCertificate(
  random: Random,
  authority: Issued,
  name: CertificateName,
  hosts: readonly string[],
  validity: Validity,
): Issued {
  const { privateKey, publicKey } = generateKeys();
  const issuer = new X509Certificate(authority.certificate);
  const uri = der(0x86, Buffer.from(formatCertificateName(name)));
  const purposes = name.kind === 'node' ? [ids.serverAuth, ids.clientAuth] : [ids.clientAuth];
  if (issuer.publicKey.asymmetricKeyType !== 'ec') throw externalAuthority(issuer, name);
  const issued = signCertificate(random, {
    subject: name.name,
    publicKey,
    validity,
    issuer: {
      subject: issuer.subject.replace(/^CN=/, ''),
      key: createPrivateKey(authority.key),
      publicKey: issuer.publicKey,
    },
    privateKey,
    extensions: [
      extension(ids.keyUsage, bits(Buffer.of(0b1000_0000), 7), true),
      extension(ids.extendedKeyUsage, sequence(...purposes.map(identifier))),
      extension(ids.alternativeNames, sequence(uri, ...hosts.map(hostName))),
    ],
  });
  if (!isIssuedBy(new X509Certificate(issued.certificate), issuer))
    throw externalAuthority(issuer, name);
  return issued;
}

function externalAuthority({ subject }: X509Certificate, name: CertificateName): QuorateError {
  const message = `cannot issue certificates with the external CA "${subject.replaceAll('\n', ', ')}": request one from that CA with the subject alternative name URI:${formatCertificateName(name)}, or choose another --directory`;
  return new QuorateError('CONFIGURATION', {}, message);
}

interface Unsigned {
  readonly subject: string;
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
  readonly validity: Validity;
  readonly issuer: {
    readonly subject: string;
    readonly key: KeyObject;
    readonly publicKey: KeyObject;
  };
  readonly extensions: readonly Buffer[];
}

function signCertificate(random: Random, unsigned: Unsigned): Issued {
  const { subject, publicKey, privateKey, validity, issuer, extensions } = unsigned;
  const algorithm = sequence(identifier(ids.ecdsaWithSha256));
  const content = sequence(
    der(0xa0, integer(2n)),
    integer((random.uint64() << 64n) | random.uint64()),
    algorithm,
    commonName(issuer.subject),
    sequence(time(validity.fromMs), time(validity.untilMs)),
    commonName(subject),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(
      0xa3,
      sequence(
        ...extensions,
        extension(ids.subjectKeyId, octets(keyIdOf(publicKey))),
        extension(ids.authorityKeyId, sequence(der(0x80, keyIdOf(issuer.publicKey)))),
      ),
    ),
  );
  const certificate = sequence(content, algorithm, bits(sign('sha256', content, issuer.key)));
  return {
    certificate: new X509Certificate(certificate).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

function generateKeys() {
  return generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
}

function commonName(name: string): Buffer {
  return sequence(set(sequence(identifier(ids.commonName), text(name))));
}

function extension(id: string, value: Uint8Array, isCritical = false): Buffer {
  return sequence(identifier(id), ...(isCritical ? [yes] : []), octets(value));
}

/** A key identifier only has to be unique, so any hash of the key works. */
function keyIdOf(key: KeyObject): Buffer {
  const hash = createHash('sha256').update(key.export({ type: 'spki', format: 'der' }));
  return hash.digest().subarray(0, 20);
}

function hostName(host: string): Buffer {
  return isIP(host) === 0 ? der(0x82, Buffer.from(host)) : der(0x87, addressBytes(host));
}

function addressBytes(address: string): Buffer {
  if (!isIPv6(address)) return Buffer.from(address.split('.').map(Number));
  // URL parsing converts an embedded dotted IPv4 address to hexadecimal groups.
  const [before = '', after] = new URL(`http://[${address}]`).hostname.slice(1, -1).split('::');
  const groups = (part = '') => (part === '' ? [] : part.split(':'));
  const zeros = 8 - groups(before).length - groups(after).length;
  const all = [...groups(before), ...Array(zeros).fill('0'), ...groups(after)];
  return Buffer.from(all.map((group) => group.padStart(4, '0')).join(''), 'hex');
}

const ids = {
  ecdsaWithSha256: '2a8648ce3d040302',
  commonName: '550403',
  subjectKeyId: '551d0e',
  keyUsage: '551d0f',
  alternativeNames: '551d11',
  basicConstraints: '551d13',
  authorityKeyId: '551d23',
  extendedKeyUsage: '551d25',
  ...tlsPurposes,
} as const;
