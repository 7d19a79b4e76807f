/** Decides when a node warns that a certificate in its chain is about to expire. */
import type { X509Certificate } from 'node:crypto';
import { parseCertificateTime } from '../runtime/format-time.ts';
import { clusterOf } from './issue.ts';
import { daysLeft, type TlsIdentity } from './tls-identity.ts';

const noticeMsMax = 30 * 86_400_000;
/** Short-lived certificates are renewed automatically, well before this share of their life is left. */
const noticeShare = 0.1;

/** When the first warning about the chain is due, in milliseconds since 1970. */
export function renewalDueOf({ own }: TlsIdentity): number | undefined {
  return own && Math.min(...[own.certificate, ...own.issuers].map(dueAtMs));
}

/** Describes the first certificate to expire among those due for renewal, if there are any. */
export function expiryWarning(
  { own }: TlsIdentity,
  node: string,
  nowMs: number,
): string | undefined {
  if (own === undefined) return undefined;
  const [first] = [own.certificate, ...own.issuers]
    .filter((certificate) => dueAtMs(certificate) < nowMs)
    .sort(
      (left, right) => parseCertificateTime(left.validTo) - parseCertificateTime(right.validTo),
    );
  if (first === undefined) return undefined;
  const state = describeExpiry(daysLeft(first, nowMs));
  if (first !== own.certificate) {
    const subject = first.subject.replaceAll('\n', ', ');
    return `the CA certificate "${subject}" of ${node} ${state}: replace it on all nodes and clients`;
  }
  const isBuiltIn = own.issuers.some((issuer) => clusterOf(issuer) !== undefined);
  const action = isBuiltIn ? 'run quorate certificates' : 'renew it at your CA';
  return `the certificate of ${node} ${state}: ${action} and replace the file; no restart is needed`;
}

function dueAtMs({ validFrom, validTo }: X509Certificate): number {
  return renewalDueMs(parseCertificateTime(validFrom), parseCertificateTime(validTo));
}

/** When the first warning about a certificate with this period of validity is due. */
export function renewalDueMs(startMs: number, endMs: number): number {
  return endMs - Math.min(noticeMsMax, (endMs - startMs) * noticeShare);
}

function describeExpiry(days: number): string {
  if (days < 0) return 'has expired, so clients reject the node';
  if (days === 0) return 'expires within a day';
  return days === 1 ? 'expires in one day' : `expires in ${days} days`;
}
