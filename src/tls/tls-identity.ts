import type { KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { type CertificateName, parseCertificateName } from '../model/certificate-name.ts';
import { parseCertificateTime } from '../runtime/format-time.ts';
import { isIssuedBy, issuersOf, trustAnchors } from './chain.ts';
import { type PemContents, parsePem, unusableFile } from './pem.ts';

/** The TLS material of a node or client: the CAs that it trusts, and its own certificate. */
export interface TlsIdentity {
  readonly authorities: readonly X509Certificate[];
  /** `undefined` for a client that only verifies nodes. */
  readonly own: OwnCertificate | undefined;
}

interface OwnCertificate {
  readonly certificate: X509Certificate;
  /** The chain above `certificate`, nearest first. Being in it does not make a CA trusted. */
  readonly issuers: readonly X509Certificate[];
  readonly key: KeyObject;
  /** `undefined` for a certificate without a `quorate://` URI. */
  readonly name: CertificateName | undefined;
}

/** An identity as PEM text, in the form that `node:tls` takes. */
interface TlsMaterial {
  readonly ca: string[];
  readonly cert?: string;
  readonly key?: string;
}

/** Parses a PEM bundle whose blocks may come in any order. @throws QuorateError CONFIGURATION */
export function parseIdentity(pem: string, path: string): TlsIdentity {
  return buildIdentity(parsePem(pem, path), path);
}

/**
 * @param trusted the CAs to trust; by default every certificate that does not match the key.
 * @throws QuorateError CONFIGURATION naming `path`.
 */
export function buildIdentity(
  { certificates, keys }: PemContents,
  path: string,
  trusted?: readonly X509Certificate[],
): TlsIdentity {
  const [key, anotherKey] = keys;
  if (anotherKey !== undefined) throw unusableFile(path, 'found several keys; expected one');
  if (certificates.length === 0) throw unusableFile(path, 'found no certificate in PEM format');
  if (key === undefined) return { authorities: trusted ?? certificates, own: undefined };
  const certificate = certificates.find((each) => each.checkPrivateKey(key));
  if (certificate === undefined) throw unusableFile(path, 'no certificate matches the private key');
  const others = certificates.filter((each) => each !== certificate);
  const authorities = trusted ?? others;
  if (authorities.length === 0) {
    throw unusableFile(path, 'the CA certificate is missing; append it or pass --tls-ca');
  }
  const name = parseCertificateName(certificate.subjectAltName);
  const issuers = issuersOf(certificate, [...others, ...authorities]);
  const identity = { authorities, own: { certificate, issuers, key, name } };
  try {
    // Fail now, not at the next handshake, if OpenSSL rejects something such as a short key.
    createSecureContext(tlsOptions(identity));
  } catch (error: unknown) {
    throw unusableFile(path, (error as Error).message);
  }
  return identity;
}

export function tlsOptions({ authorities, own }: TlsIdentity): TlsMaterial {
  return {
    ca: trustAnchors(authorities),
    ...(own !== undefined && {
      cert: [own.certificate, ...own.issuers].join(''),
      key: String(own.key.export({ type: 'pkcs8', format: 'pem' })),
    }),
  };
}

const trustSeparator = '# trusted CAs\n';

/** Encodes a node's identity for its worker processes. */
export function encodeIdentity(identity: TlsIdentity): string {
  const { cert, key } = tlsOptions(identity);
  return [key, cert, trustSeparator, ...identity.authorities].join('');
}

export function decodeIdentity(text: string): TlsIdentity {
  const [own = '', trusted = ''] = text.split(trustSeparator);
  return buildIdentity(parsePem(own, ''), '', parsePem(trusted, '').certificates);
}

/** Whether a certificate chains to a trusted CA through known intermediates, even if it has expired. */
export function chainsToTrustedCa(
  { authorities, own }: TlsIdentity,
  certificate: X509Certificate,
): boolean {
  const chain = [certificate, ...issuersOf(certificate, own?.issuers ?? [])];
  return chain.some((link) => authorities.some((authority) => isIssuedBy(link, authority)));
}

/** When the own certificate or one of its issuers expires, in milliseconds since 1970. */
export function chainExpiryMs({ own }: TlsIdentity): number | undefined {
  return (
    own &&
    Math.min(
      ...[own.certificate, ...own.issuers].map(({ validTo }) => parseCertificateTime(validTo)),
    )
  );
}

const dayMs = 86_400_000;

/** Whole days until expiry; negative afterwards. */
export function daysLeft(certificate: X509Certificate, nowMs: number): number {
  return Math.floor((parseCertificateTime(certificate.validTo) - nowMs) / dayMs);
}
