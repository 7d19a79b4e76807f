import type { X509Certificate } from 'node:crypto';
import { parseCertificateTime } from '../runtime/format-time.ts';
import { unusableFile } from './pem.ts';
import { chainExpiryMs, chainsToTrustedCa, type TlsIdentity } from './tls-identity.ts';

const usageIds = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

/** The only defect that the members of a cluster tolerate in each other. */
export const expiryDefect = 'the certificate or its CA has expired';

/** Lists the reasons why a peer that trusts the same CAs would reject the own certificate. */
export function defectsOf(identity: TlsIdentity, nowMs: number): readonly string[] {
  if (identity.own === undefined) return ['the private key is missing'];
  const { certificate, name } = identity.own;
  const defects: string[] = [];
  if (!chainsToTrustedCa(identity, certificate)) {
    defects.push(
      'the certificate does not chain to a trusted CA; add the missing intermediate or CA',
    );
  }
  defects.push(...usageDefects(certificate, name?.kind === 'node'));
  if (parseCertificateTime(certificate.validFrom) > nowMs)
    defects.push('the certificate is not valid yet');
  if ((chainExpiryMs(identity) ?? nowMs) < nowMs) defects.push(expiryDefect);
  return defects;
}

/** Lists the extended key usages that the certificate of a node or user lacks. */
export function usageDefects(certificate: X509Certificate, isNode: boolean): readonly string[] {
  // Despite its name, `keyUsage` lists extended key usages. Without that extension all are allowed.
  const usages: readonly string[] | undefined = certificate.keyUsage;
  return Object.entries(usageIds)
    .filter(([usage, id]) => (isNode || usage === 'clientAuth') && usages?.includes(id) === false)
    .map(([usage]) => `the certificate needs the extended key usage ${usage}`);
}

/**
 * Rejects a replacement that introduces a defect. Existing defects pass, because some are harmless: a
 * single node needs no `clientAuth`.
 *
 * @throws QuorateError CONFIGURATION
 */
export function checkReplacement(
  previous: TlsIdentity,
  next: TlsIdentity,
  path: string,
  nowMs: number,
): void {
  const known = defectsOf(previous, nowMs);
  const introduced = defectsOf(next, nowMs).find((defect) => !known.includes(defect));
  if (introduced !== undefined) throw unusableFile(path, introduced);
}
