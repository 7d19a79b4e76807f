/** Certificate chains: building them, and passing trust anchors to OpenSSL. */
import type { X509Certificate } from 'node:crypto';
import { parseCertificateTime } from '../runtime/format-time.ts';
import { identifier, sequence } from './der.ts';

/** Encoded object identifiers of the two extended key usages of TLS. */
export const tlsPurposes = {
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
} as const;

/** Checks names and the signature, but not validity periods. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Returns the issuers of `certificate` among `candidates`, nearest first. Prefers renewed CAs. */
export function issuersOf(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): readonly X509Certificate[] {
  if (isIssuedBy(certificate, certificate)) return [];
  const [issuer] = candidates
    .filter((candidate) => isIssuedBy(certificate, candidate))
    .sort(
      (left, right) => parseCertificateTime(right.validTo) - parseCertificateTime(left.validTo),
    );
  if (issuer === undefined) return [];
  return [
    issuer,
    ...issuersOf(
      issuer,
      candidates.filter((other) => other !== issuer),
    ),
  ];
}

/**
 * Formats trusted CAs for the `ca` option. OpenSSL ends a chain at an intermediate CA only if it carries
 * explicit trust settings, as `openssl x509 -addtrust` writes them, so CAs without a root get those.
 */
export function trustAnchors(authorities: readonly X509Certificate[]): string[] {
  const trust = sequence(sequence(...Object.values(tlsPurposes).map(identifier)));
  return authorities.map((authority) => {
    const hasIssuer = [authority, ...authorities].some((other) => authority.checkIssued(other));
    if (hasIssuer || !authority.ca) return String(authority);
    const lines = Buffer.concat([authority.raw, trust])
      .toString('base64')
      .replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
  });
}
