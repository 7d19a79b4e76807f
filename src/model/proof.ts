import type { CertificateName } from './certificate-name.ts';

/** The result of verifying a TLS peer's certificate: its identity, or why it has none. */
export type Proof = VerifiedCertificate | { readonly name: undefined; readonly problem: string };

/** A certificate from a trusted CA. Times are in milliseconds since 1970. */
export interface VerifiedCertificate {
  readonly name: CertificateName;
  /** Whether its chain had expired at the full handshake. A resumed session repeats that verdict. */
  readonly isOld: boolean;
  readonly validFromMs: number;
  readonly validUntilMs: number;
}
