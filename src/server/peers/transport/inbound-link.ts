/** Connects the links that peers open to their sessions. */
import type { Socket } from 'node:net';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { peerPreface } from '../../api/detect-protocol.ts';
import { decodeRequestFrame, encodeResponseFrame } from '../codecs/frame-codec.ts';
import type { RequestFrame } from '../codecs/frames.ts';
import type { LinkSet } from '../link-set.ts';
import type { PeerSession } from '../peer-session.ts';
import { SocketChannel } from './socket-channel.ts';

interface InboundComponents {
  readonly links: Pick<LinkSet, 'accept'>;
  readonly logger: Logger;
  readonly transportClock: Clock;
}

/** A welcomed peer pings twice a second, and abandons its link after 5 s without a response. */
const checkEveryMs = 5_000;

/**
 * Passes a frame to its session, unless it is a hello that contradicts the caller's certificate.
 *
 * @param proven the node that TLS authenticated, if any.
 */
export function deliverFrame(
  session: PeerSession,
  frame: RequestFrame,
  proven: string | undefined,
  logger: Logger,
): void {
  try {
    if (frame.kind === 'hello' && proven !== undefined && proven !== frame.hello.node) {
      const message = `${frame.hello.node} presented the certificate of ${proven}: each node needs its own certificate`;
      return session.refuse({ reason: 'protocol', message });
    }
    session.onFrame(frame);
  } catch (error: unknown) {
    logger.error('a peer stream failed', { reason: String(error) });
    session.close();
  }
}

/**
 * Serves a socket on which the peer preface has arrived.
 *
 * @param isAdmitted checked for every frame, because the caller's certificate may be revoked.
 */
export function serveSocketLink(
  { links, logger, transportClock }: InboundComponents,
  socket: Socket,
  proven: string | undefined,
  isAdmitted: () => boolean,
): void {
  socket.write(peerPreface);
  const channel = new SocketChannel(socket, encodeResponseFrame, decodeRequestFrame);
  const session = links.accept(channel);
  channel.start({
    onFrame: (frame) =>
      isAdmitted() ? deliverFrame(session, frame, proven, logger) : session.close(),
    onDrain: () => session.onDrain(),
    onClosed: () => session.onClosed(),
  });
  destroyWhenIdle(transportClock, socket, () => session.peer !== undefined && socket.writable);
}

/**
 * Destroys the socket after two idle checks in a row. One is not enough: after an event loop stall,
 * timers fire before sockets are read.
 *
 * @param isEstablished whether input counts as activity. A caller therefore cannot keep a
 * connection open by sending bytes before its welcome, or after its session has closed.
 */
function destroyWhenIdle(clock: Clock, socket: Socket, isEstablished: () => boolean): void {
  let bytesRead = 0;
  let wasIdle = false;
  const check = (): void => {
    const isIdle = !isEstablished() || socket.bytesRead === bytesRead;
    if (isIdle && wasIdle) return void socket.destroy();
    wasIdle = isIdle;
    bytesRead = socket.bytesRead;
    timer = clock.schedule(checkEveryMs, check);
  };
  let timer = clock.schedule(checkEveryMs, check);
  socket.once('close', () => timer.cancel());
}
