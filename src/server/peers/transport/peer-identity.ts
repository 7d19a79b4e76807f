import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { TLSSocket } from 'node:tls';
import { formatCertificateName } from '../../../model/certificate-name.ts';
import type { Proof } from '../../../model/proof.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { SystemClock } from '../../../runtime/system-clock.ts';
import { defectsOf, expiryDefect, usageDefects } from '../../../tls/defects.ts';
import { connectWithTls, NoTls } from '../../../tls/proof.ts';
import { SecureCredentials } from '../../../tls/secure-credentials.ts';
import type { UsersView } from '../../api/auth/users.ts';
import type { PortTls } from '../../api/request/tls-sockets.ts';

interface TlsTarget {
  /** The node that must answer; `undefined` accepts any node of the cluster. */
  readonly node: string | undefined;
  readonly serverName: string | undefined;
  /** ALPN names to offer besides HTTP/2. */
  readonly protocols?: readonly string[];
}

interface RevocationSource {
  readonly clock: Clock;
  readonly users: UsersView;
}

const revocationCheckMs = 500;
/** An unconnected peer that is running completes a TLS handshake at least this often. */
const handshakeAgeMsMax = 6_000;

/**
 * Mutual TLS between nodes. Certificates identify a node by name rather than by address, so nodes
 * can move.
 *
 * Expired certificates are accepted between members. Nodes cannot renew their own certificates, so a
 * cluster would otherwise be unable to restart after a long shutdown.
 */
export class PeerIdentity {
  readonly tls: PortTls;
  readonly #cluster: string;
  readonly #revocation: RevocationSource | undefined;
  /** The certificate that each member presented when this node last connected to it. */
  readonly #presented = new Map<string, Proof>();
  /** The last handshake with each member in which this node accepted its certificate. */
  readonly #accepted = new Map<string, { certificate: X509Certificate; atMs: number }>();
  /** The clock by which OpenSSL judges certificates. */
  readonly #clock = new SystemClock();

  constructor(tls: PortTls, cluster: string, revocation?: RevocationSource) {
    this.#revocation = revocation;
    this.tls = tls;
    this.#cluster = cluster;
  }

  /**
   * The authenticated node name; `undefined` unless the certificate is for a node of this cluster.
   */
  nodeIn(proof: Proof | undefined): string | undefined {
    const name = proof?.name;
    return name?.kind === 'node' && name.cluster === this.#cluster ? name.name : undefined;
  }

  /** Whether the users file currently revokes the certificate. */
  isRevoked(proof: Proof | undefined): boolean {
    if (proof?.name === undefined) return false;
    return this.#revocation?.users.current.revocations.includes(proof) === true;
  }

  /** Why the certificate that a member last presented is unacceptable, and the remedy. */
  remedyFor(node: string): string | undefined {
    const proof = this.#presented.get(node);
    if (this.isRevoked(proof)) return revokedRemedy(node);
    const problem = proof && this.#verifyPeer(proof, node);
    if (problem === undefined) return this.defectRemedyFor(node);
    return `Check the certificate and the address of ${node}: ${problem}.`;
  }

  /**
   * The remedy if a member is reachable, but one of the two nodes rejects the other's certificate when
   * it calls. The caller is not told why: its connection just closes.
   */
  defectRemedyFor(node: string): string | undefined {
    const last = this.#accepted.get(node);
    if (!last || this.#clock.monotonicMs() - last.atMs > handshakeAgeMsMax) return undefined;
    const { current } = this.tls.identity;
    const own = defectsOf(current, this.#clock.realtimeMs()).find((each) => each !== expiryDefect);
    const defect = own ?? usageDefects(last.certificate, true)[0];
    const owner = own === undefined ? node : current.own?.name?.name;
    return defect && `Fix the certificate of ${owner}, which its peers reject: ${defect}.`;
  }

  /** Credentials that accept only `node` as the server, or any node of the cluster if omitted. */
  credentialsFor(node?: string): SecureCredentials {
    return new SecureCredentials(async (plain, serverName) => {
      const socket = await this.secure(plain, { node, serverName });
      return { socket, secure: socket instanceof TLSSocket };
    });
  }

  /**
   * Performs the TLS handshake on a new connection to a node.
   *
   * @returns the TLS socket, or a new plaintext one if the node has no TLS and TLS is optional.
   * @throws Error with a message suitable for users.
   */
  async secure(socket: Socket, { node, serverName, protocols }: TlsTarget): Promise<Socket> {
    // Read the address now, because a closed socket no longer reports it.
    const { remoteAddress: host = '', remotePort: port = 0 } = socket;
    try {
      let presented: Proof | undefined;
      const verify = (proof: Proof, certificate: X509Certificate | undefined) => {
        presented = proof;
        if (node !== undefined) this.#presented.set(node, proof);
        const problem = this.#verifyPeer(proof, node);
        if (node !== undefined && certificate !== undefined && problem === undefined)
          this.#accepted.set(node, { certificate, atMs: this.#clock.monotonicMs() });
        return problem;
      };
      const { current } = this.tls.identity;
      const secure = await connectWithTls(socket, current, verify, serverName, protocols);
      this.#closeWhenRevoked(secure, presented);
      return secure;
    } catch (error: unknown) {
      // During a rolling migration to TLS, some peers still use plaintext.
      if (this.tls.isRequired || !(error instanceof NoTls)) throw error;
      return connectPlaintext(host, port);
    }
  }

  #closeWhenRevoked(socket: Socket, proof: Proof | undefined): void {
    const check = (): void => {
      if (this.isRevoked(proof)) socket.destroy();
      else timer = this.#revocation?.clock.schedule(revocationCheckMs, check);
    };
    let timer = this.#revocation?.clock.schedule(revocationCheckMs, check);
    socket.once('close', () => timer?.cancel());
  }

  #verifyPeer(proof: Proof, node: string | undefined): string | undefined {
    if (this.isRevoked(proof)) return `the certificate of ${proof.name?.name} has been revoked`;
    const proven = this.nodeIn(proof);
    if (proven !== undefined && proven === (node ?? proven)) return undefined;
    const found = proof.name === undefined ? proof.problem : formatCertificateName(proof.name);
    return `the process there cannot prove that it is ${node ?? 'a node'} of cluster ${this.#cluster}: ${found}`;
  }
}

export function revokedRemedy(node: string): string {
  return `The certificate of ${node} has been revoked: install a new one, or remove the node with quorate ring leave ${node} --without ${node}.`;
}

/** Opens a new connection, because a failed TLS handshake leaves the socket unusable. */
function connectPlaintext(host: string, port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, noDelay: true }, () => resolve(socket));
    socket.on('error', reject);
  });
}
