import type { RequestListener } from 'node:http';
import type { JoinRequest, JoinResponse } from '../../../../generated/quorate/internal/v1/peer.ts';
import { formatCertificateName } from '../../../model/certificate-name.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { hasExpired } from '../../../tls/proof.ts';
import type { ApiServer } from '../../api/api-server.ts';
import { Audit } from '../../api/auth/audit.ts';
import { ClientListener } from '../../api/client-listener.ts';
import { CallStreams } from '../../api/grpc/call-streams.ts';
import { createServer } from '../../api/grpc/create-server.ts';
import type { AddressCheck } from '../../api/listening-sockets.ts';
import type { LinkSet } from '../link-set.ts';
import { serveSocketLink } from './inbound-link.ts';
import type { PeerIdentity } from './peer-identity.ts';
import { peerHandlers, peerService } from './peer-stream.ts';

/** The certificate that a joining node presented. */
export interface JoinCertificate {
  readonly node: string;
  readonly isExpired: boolean;
}

interface PeerComponents {
  readonly admission: {
    admit(request: JoinRequest, certificate: JoinCertificate | undefined): Promise<JoinResponse>;
  };
  readonly links: Pick<LinkSet, 'accept'>;
  readonly logger: Logger;
  readonly transportClock: Clock;
  /** Without it, every caller that reaches the port is trusted to be a node. */
  readonly identity: PeerIdentity | undefined;
}

/** Serves peers on the client port, where each call must be authorized instead of each connection. */
export function servePeersOnClientPort(
  components: PeerComponents,
  api: Pick<ApiServer, 'addService' | 'callStreams'>,
): void {
  api.addService(peerService, guardedHandlers(components, api.callStreams));
}

/** The handlers of PeerService, which require a node certificate and audit joins. */
function guardedHandlers(components: PeerComponents, callStreams: CallStreams) {
  const { admission, identity, logger, transportClock: clock } = components;
  const audit = new Audit({ clock, logger });
  const isNode = nodeCheck(components);
  return peerHandlers({
    ...components,
    callStreams,
    provenNode: ({ proof }) => identity?.nodeIn(proof),
    admits: isNode,
    join: async (request, { peer, proof }) => {
      const certificate = proof?.name && {
        node: proof.name.name,
        isExpired: hasExpired(proof, clock.realtimeMs()),
      };
      const response = await admission.admit(request, certificate);
      const user = proof?.name && formatCertificateName(proof.name);
      const call = { user, peer, method: 'Join', member: request.node };
      if (response.refusal === '') audit.done(call);
      else audit.refused(call, response.refusal);
      return response;
    },
  });
}

/** Returns a check for node certificates that audits rejections. Plaintext passes while TLS is optional. */
function nodeCheck({
  transportClock: clock,
  logger,
  identity,
}: PeerComponents): (connection: ClientConnection) => boolean {
  const audit = new Audit({ clock, logger });
  return ({ proof, peer }) => {
    if (proof === undefined) return identity?.tls.isRequired !== true;
    const isRevoked = identity?.isRevoked(proof) === true;
    if (!isRevoked && identity?.nodeIn(proof) !== undefined) return true;
    const user = proof.name && formatCertificateName(proof.name);
    const reason =
      proof.name === undefined
        ? proof.problem
        : 'this is the peer port; connect to the client port';
    audit.refused(
      { user, peer, method: 'Connect' },
      isRevoked ? 'the certificate has been revoked' : reason,
    );
    return false;
  };
}

/** The dedicated peer port, which serves nothing to clients. */
export class PeerServer {
  readonly #listener: ClientListener;

  constructor(components: PeerComponents) {
    const server = createServer({});
    const { logger, transportClock: clock, identity } = components;
    const isNode = nodeCheck(components);
    const callStreams = new CallStreams();
    server.addService(peerService, guardedHandlers(components, callStreams));
    this.#listener = new ClientListener({
      clock,
      logger,
      server,
      callStreams,
      onRequest: rejectHttpRequest,
      tls: identity?.tls,
      admits: isNode,
      servePeer: (socket, connection) =>
        serveSocketLink(components, socket, identity?.nodeIn(connection.proof), () =>
          isNode(connection),
        ),
    });
  }

  /**
   * @returns the bound port.
   * @throws QuorateError CONFIGURATION if the port cannot be bound.
   */
  listen(host: string, port: number, check?: AddressCheck): Promise<number> {
    const advice = 'give the node another peer port, the fourth column of its line in replicas.txt';
    return this.#listener.listen(host, port, advice, check);
  }

  kill(): void {
    this.#listener.kill();
  }

  /** Stops without a grace period, because the engine has already closed all links. */
  stop(): Promise<void> {
    return this.#listener.stop(0);
  }
}

const rejectHttpRequest: RequestListener = (_request, response) => {
  response.writeHead(404, { 'content-type': 'text/plain' });
  response.end(
    'This is the peer port, for traffic between nodes. Connect to the client port instead.\n',
  );
};
