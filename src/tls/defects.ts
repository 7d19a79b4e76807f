import { parseCertificateTime } from '../runtime/format-time.ts';
import { unusableFile } from './pem.ts';
import { chainExpiryMs, chainsToTrustedCa, type TlsIdentity } from './tls-identity.ts';

const usageIds = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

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
  // Despite its name, `keyUsage` lists extended key usages. Without that extension all are allowed.
  const usages: readonly string[] | undefined = certificate.keyUsage;
  for (const [usage, id] of Object.entries(usageIds)) {
    const isNeeded = name?.kind === 'node' || usage === 'clientAuth';
    if (isNeeded && usages?.includes(id) === false) {
      defects.push(`the certificate needs the extended key usage ${usage}`);
    }
  }
  if (parseCertificateTime(certificate.validFrom) > nowMs)
    defects.push('the certificate is not valid yet');
  if ((chainExpiryMs(identity) ?? nowMs) < nowMs)
    defects.push('the certificate or its CA has expired');
  return defects;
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
