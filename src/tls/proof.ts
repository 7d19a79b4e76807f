import type { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { parseCertificateName } from '../model/certificate-name.ts';
import type { Proof, VerifiedCertificate } from '../model/proof.ts';
import { parseCertificateTime } from '../runtime/format-time.ts';
import { chainsToTrustedCa, type TlsIdentity, tlsOptions } from './tls-identity.ts';

/** Whether a certificate has expired, before or since the handshake. */
export function hasExpired({ isOld, validUntilMs }: VerifiedCertificate, nowMs: number): boolean {
  return isOld || nowMs >= validUntilMs;
}

/** Verifies the certificate that the peer presented. */
export function proofOf(
  socket: TLSSocket,
  identity: TlsIdentity,
  certificate: X509Certificate | undefined = socket.getPeerX509Certificate(),
): Proof {
  if (certificate === undefined) return unidentified('it presented no certificate');
  const isOld = !socket.authorized && String(socket.authorizationError) === 'CERT_HAS_EXPIRED';
  // OpenSSL reports only one error, so an expired certificate may also be untrusted.
  if (!socket.authorized && !(isOld && chainsToTrustedCa(identity, certificate))) {
    const code = String(socket.authorizationError);
    return unidentified(
      `${verifyProblems[code] ?? 'its certificate does not chain to a trusted CA'} (${code})`,
    );
  }
  const name = parseCertificateName(certificate.subjectAltName);
  return name === undefined
    ? unidentified('its certificate names neither one node nor one user')
    : {
        name,
        isOld,
        validFromMs: parseCertificateTime(certificate.validFrom),
        validUntilMs: parseCertificateTime(certificate.validTo),
      };
}

const verifyProblems: Readonly<Record<string, string>> = {
  INVALID_PURPOSE:
    'its certificate is missing an extended key usage: nodes need serverAuth and clientAuth, users clientAuth',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet; check the clocks',
  CERT_HAS_EXPIRED: 'its certificate or its CA has expired',
};

function unidentified(problem: string): Proof {
  return { name: undefined, problem };
}

/**
 * Performs the client's TLS handshake on a connection to a node.
 *
 * @param checkPeer returns why the peer is unacceptable, or `undefined` to accept it. It also
 * receives the certificate, if that passed verification.
 * @param host sent as SNI, unless it is an IP address (RFC 6066, section 3).
 * @param protocols ALPN names to offer besides HTTP/2.
 * @throws Error with a message suitable for users.
 */
export function connectWithTls(
  socket: Socket,
  identity: TlsIdentity,
  checkPeer: (proof: Proof, verified: X509Certificate | undefined) => string | undefined,
  host = '',
  protocols: readonly string[] = [],
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const options = {
      ...tlsOptions(identity),
      ...(host !== '' && isIP(host) === 0 && { servername: host.replace(/\.$/, '') }),
      ALPNProtocols: [...protocols, 'h2'],
      rejectUnauthorized: false,
      // `checkPeer` replaces host name verification.
      checkServerIdentity: () => undefined,
    };
    const secure = connect({ ...options, socket }, () => {
      const certificate = secure.getPeerX509Certificate();
      const verified = secure.authorized ? certificate : undefined;
      const problem = checkPeer(proofOf(secure, identity, certificate), verified);
      if (problem === undefined) return resolve(secure);
      reject(new Error(problem));
      secure.destroy();
    });
    secure.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      const otherCause = code === 'ECONNRESET' ? ', or is at its connection limit' : '';
      reject(new NoTls(`it does not use TLS${otherCause} (${message})`));
    });
    secure.on('close', () => reject(new NoTls('it ended the connection during the TLS handshake')));
  });
}

/** The peer does not support TLS, or disconnected before presenting a certificate. */
export class NoTls extends Error {}
