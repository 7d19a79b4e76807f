import {
  ChannelCredentials,
  type ChannelOptions,
  Client,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServiceDefinition,
  type ServiceError,
  type sendUnaryData,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import {
  type JoinRequest,
  type JoinResponse,
  PeerServiceService,
} from '../../../../generated/quorate/internal/v1/peer.ts';
import { windowBytes } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import { resolvedTarget } from '../../../runtime/grpc-resolver.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { connectionProblem } from '../../../wire/transport-failure.ts';
import type { CallStreams } from '../../api/grpc/call-streams.ts';
import { messageLimits } from '../../api/grpc/create-server.ts';
import {
  decodeRequestFrame,
  decodeResponseFrame,
  encodeRequestFrame,
  encodeResponseFrame,
} from '../codecs/frame-codec.ts';
import type { FrameChannel, FrameDialer, RequestFrame, ResponseFrame } from '../codecs/frames.ts';
import type { LinkSet } from '../link-set.ts';
import { deliverFrame } from './inbound-link.ts';

/** The gRPC transport of PeerService: joins, and links on which a socket is not possible. */

const { path } = PeerServiceService.connect;

/** The service definition, with frame codecs in place of the generated ones. */
export const peerService = {
  connect: {
    path,
    requestStream: true,
    responseStream: true,
    requestSerialize: encodeRequestFrame,
    requestDeserialize: decodeRequestFrame,
    responseSerialize: encodeResponseFrame,
    responseDeserialize: decodeResponseFrame,
  },
  join: PeerServiceService.join,
} as const satisfies ServiceDefinition;

/** Passes incoming streams to the link set, and join requests to admission. */
export function peerHandlers(components: {
  readonly callStreams: CallStreams;
  readonly join: (request: JoinRequest, connection: ClientConnection) => Promise<JoinResponse>;
  readonly links: Pick<LinkSet, 'accept'>;
  readonly logger: Logger;
  /** The node that TLS authenticated on a connection, if any. */
  readonly provenNode: (connection: ClientConnection) => string | undefined;
  /** Whether a connection may use the service. Checked for every call and frame. */
  readonly admits: (connection: ClientConnection) => boolean;
}): UntypedServiceImplementation {
  const { admits, callStreams } = components;
  const denied = {
    code: status.PERMISSION_DENIED,
    details: 'this service requires a node certificate that is not revoked',
  };
  return {
    join: (
      call: ServerUnaryCall<JoinRequest, JoinResponse>,
      respond: sendUnaryData<JoinResponse>,
    ) => {
      const { connection } = callStreams.clientOf(call);
      if (!admits(connection)) return respond(denied);
      void components.join(call.request, connection).then((response) => respond(null, response));
    },
    connect: (call: ServerDuplexStream<RequestFrame, ResponseFrame>) => {
      const { connection } = callStreams.clientOf(call);
      if (!admits(connection)) return void call.emit('error', denied);
      const proven = components.provenNode(connection);
      const session = components.links.accept({
        send: (frame) => !call.writable || call.write(frame),
        close: () => call.end(),
      });
      call.on('data', (frame: RequestFrame) =>
        admits(connection)
          ? deliverFrame(session, frame, proven, components.logger)
          : session.close(),
      );
      call.on('drain', () => session.onDrain());
      call.on('end', () => session.close());
      for (const event of ['error', 'cancelled', 'close']) call.on(event, () => session.onClosed());
    },
  };
}

/** Sends a join request. @throws QuorateError CONNECTION_FAILED if the call fails. */
export function requestJoin(
  address: string,
  { request, deadline }: { readonly request: JoinRequest; readonly deadline: number },
  credentials = ChannelCredentials.createInsecure(),
): Promise<JoinResponse> {
  const { join } = PeerServiceService;
  const client = new Client(address, credentials, connectionOptions);
  return new Promise((resolve, reject) => {
    const onResponse = (error: ServiceError | null, response?: JoinResponse) => {
      client.close();
      if (response !== undefined) return resolve(response);
      const reason = connectionProblem(error?.details ?? '');
      const message = `no response from the peer port at ${address} (${reason}): allow traffic to it between the nodes, and check that node's audit log for a rejected certificate`;
      reject(new QuorateError('CONNECTION_FAILED', { reason }, message));
    };
    const { path, requestSerialize, responseDeserialize } = join;
    client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      { deadline },
      onResponse,
    );
  });
}

/**
 * Dials one peer, using a new connection for each stream. gRPC's own reconnection has no timeout
 * per attempt and would add a second backoff to that of PeerLink.
 */
export class GrpcDialer implements FrameDialer {
  readonly #address: () => string;
  readonly #credentials: ChannelCredentials;

  /** @param address returns the peer's current address, as `host:port`. */
  constructor(address: () => string, credentials = ChannelCredentials.createInsecure()) {
    this.#address = address;
    this.#credentials = credentials;
  }

  dial(handlers: Parameters<FrameDialer['dial']>[0]): FrameChannel<RequestFrame> {
    const client = new Client(
      resolvedTarget(this.#address()),
      this.#credentials,
      connectionOptions,
    );
    const call = client.makeBidiStreamRequest(path, encodeRequestFrame, decodeResponseFrame);
    let isClosed = false;
    const closed = (reason: string) => {
      if (isClosed) return;
      isClosed = true;
      client.close();
      handlers.onClosed(reason);
    };
    call.on('data', (frame: ResponseFrame) => handlers.onFrame(frame));
    call.on('drain', () => handlers.onDrain());
    call.on('error', ({ details }: ServiceError) => closed(connectionProblem(details)));
    call.on('end', () => closed('the peer ended the stream'));
    return {
      send: (frame) => call.write(frame),
      close: () => {
        if (isClosed) return;
        isClosed = true;
        call.cancel();
        client.close();
      },
    };
  }
}

const connectionOptions: ChannelOptions = {
  ...messageLimits,
  'grpc.enable_channelz': 0,
  'grpc.enable_retries': 0,
  'grpc-node.flow_control_window': windowBytes,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.keepalive_time_ms': 5_000,
  // A ping queues behind a full window. PeerLink detects a silent peer sooner.
  'grpc.keepalive_timeout_ms': 20_000,
  'grpc.keepalive_permit_without_calls': 1,
};
