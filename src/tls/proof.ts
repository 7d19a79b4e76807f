import type { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import type { CertificateName } from '../model/certificate-name.ts';
import { parseCertificateName } from '../model/certificate-name.ts';
import { isVouchedFor, type TlsIdentity, tlsOptions } from './tls-identity.ts';

/** Who is at the other end of a TLS connection, as far as a certificate proves it. */
export type Proof =
  | {
      readonly name: CertificateName;
      /** Whether the certificate has run out; everything else about it is right. */
      readonly isOld: boolean;
    }
  | { readonly name: undefined; readonly problem: string };

/** Reads the certificate that the other end has shown. */
export function proofOf(
  socket: TLSSocket,
  identity: TlsIdentity,
  certificate: X509Certificate | undefined = socket.getPeerX509Certificate(),
): Proof {
  if (certificate === undefined) return nobody('it shows no certificate');
  const isOld = !socket.authorized && String(socket.authorizationError) === 'CERT_HAS_EXPIRED';
  // TLS names only one of its objections, so a stranger's certificate may also be called old.
  if (!socket.authorized && !(isOld && isVouchedFor(identity, certificate))) {
    const code = String(socket.authorizationError);
    return nobody(
      `${verifyProblems[code] ?? 'its certificate does not chain to a trusted CA'} (${code})`,
    );
  }
  const name = parseCertificateName(certificate.subjectAltName);
  return name === undefined
    ? nobody('its certificate names neither one node nor one user')
    : { name, isOld };
}

const verifyProblems: Readonly<Record<string, string>> = {
  INVALID_PURPOSE:
    'its certificate is missing an extended key usage: nodes need serverAuth and clientAuth, users clientAuth',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet; check the clocks',
  CERT_HAS_EXPIRED: 'its certificate or its CA has expired',
};

function nobody(problem: string): Proof {
  return { name: undefined, problem };
}

/**
 * Speaks TLS over a connection to a node.
 *
 * @param objection says why the other end is not the right one; `undefined` if it is. It also receives
 *   the certificate, if that passed verification.
 * @param host sent as SNI, unless it is an IP address (RFC 6066, section 3).
 * @throws an Error whose message is for people.
 */
export function secured(
  socket: Socket,
  identity: TlsIdentity,
  objection: (proof: Proof, verified: X509Certificate | undefined) => string | undefined,
  host = '',
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const options = {
      ...tlsOptions(identity),
      ...(host !== '' && isIP(host) === 0 && { servername: host.replace(/\.$/, '') }),
      ALPNProtocols: ['h2'],
      rejectUnauthorized: false,
      // Names count, not addresses.
      checkServerIdentity: () => undefined,
    };
    const secure = connect({ ...options, socket }, () => {
      const certificate = secure.getPeerX509Certificate();
      const verified = secure.authorized ? certificate : undefined;
      const problem = objection(proofOf(secure, identity, certificate), verified);
      if (problem === undefined) return resolve(secure);
      reject(new Error(problem));
      secure.destroy();
    });
    secure.on('error', ({ message }) => reject(new NoTls(`it does not speak TLS (${message})`)));
    secure.on('close', () => reject(new NoTls('it ended the connection during the TLS handshake')));
  });
}

/** The other end does not speak TLS, or has had enough before it showed a certificate. */
export class NoTls extends Error {}
