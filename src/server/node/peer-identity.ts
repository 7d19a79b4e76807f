import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { formatCertificateName } from '../../model/certificate-name.ts';
import { NoTls, type Proof, secured } from '../../tls/proof.ts';
import { SecureCredentials } from '../../tls/secure-credentials.ts';
import type { PortTls } from '../api/request/tls-sockets.ts';

/**
 * How nodes prove to each other who they are: each shows a certificate with its name, the one that calls
 * as well as the one that is called. Addresses do not count, so nodes may move.
 *
 * A certificate that has run out is still good enough here. Otherwise a cluster could not start again after
 * a long rest, and the new certificates that end this state come from outside.
 */
export class PeerIdentity {
  readonly tls: PortTls;
  readonly #cluster: string;

  constructor(tls: PortTls, cluster: string) {
    this.tls = tls;
    this.#cluster = cluster;
  }

  /** The node that has proved to be at the other end; `undefined` for everybody else. */
  nodeIn(proof: Proof | undefined): string | undefined {
    const name = proof?.name;
    return name?.kind === 'node' && name.cluster === this.#cluster ? name.name : undefined;
  }

  /** Has a call reach that one node, or any node of the cluster, and nobody else. */
  credentialsFor(node?: string): SecureCredentials {
    return new SecureCredentials(async (socket, serverName) => {
      // A socket forgets them when it is closed.
      const { remoteAddress: host = '', remotePort: port = 0 } = socket;
      try {
        const objection = (proof: Proof) => this.#objection(proof, node);
        const secure = await secured(socket, this.tls.identity.current, objection, serverName);
        return { socket: secure, secure: true };
      } catch (error: unknown) {
        // While a cluster changes over, some nodes do not speak it yet.
        if (this.tls.isRequired || !(error instanceof NoTls)) throw error;
        return { socket: await connectAgain(host, port), secure: false };
      }
    });
  }

  #objection(proof: Proof, node: string | undefined): string | undefined {
    const proven = this.nodeIn(proof);
    if (proven !== undefined && proven === (node ?? proven)) return undefined;
    const found = proof.name === undefined ? proof.problem : formatCertificateName(proof.name);
    return `the process there cannot prove that it is ${node ?? 'a node'} of cluster ${this.#cluster}: ${found}`;
  }
}

/** The same place once more: a connection on which TLS was tried is of no further use. */
function connectAgain(host: string, port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, noDelay: true }, () => resolve(socket));
    socket.on('error', reject);
  });
}
