/** Distinguishes the protocols that share a port. */
import type { Socket } from 'node:net';
import type { Clock } from '../../runtime/clock.ts';

export type Protocol = 'http1' | 'http2' | 'tls' | 'peer';

/**
 * Both ends of a peer link on a socket send this first. It is invalid HTTP/1.1 and longer than the
 * HTTP/2 preface, so that gRPC servers and HTTP proxies reject it instead of waiting for more.
 */
export const peerPreface: Buffer = Buffer.from('\0quorate peer link, version 1\r\n\r\n');
/** The ALPN name of a peer link on a TLS socket. */
export const peerAlpn = 'quorate-peer/1';

/** Browsers and load balancers open connections that they may never use. */
const silenceMsMax = 10_000;
const tlsHandshakeRecord = 0x16;

/**
 * Peeks at the first bytes of a connection. Only {@link peerPreface} is consumed.
 *
 * @param onDone receives the protocol, or `undefined` if the connection closed or stayed silent.
 */
export function detectProtocol(
  clock: Clock,
  socket: Socket,
  onDone: (protocol: Protocol | undefined) => void,
): void {
  let head = Buffer.alloc(0);
  const destroy = (): void => void socket.destroy();
  const timer = clock.schedule(silenceMsMax, destroy);
  const finish = (): void => {
    timer.cancel();
    socket.off('readable', read).off('error', destroy).off('end', destroy).off('close', onClose);
  };
  const onClose = (): void => {
    finish();
    onDone(undefined);
  };
  const read = (): void => {
    const chunk: Buffer | null = socket.read();
    if (chunk === null) return;
    head = Buffer.concat([head, chunk]);
    const protocol = protocolOf(head);
    if (protocol === undefined) return;
    finish();
    socket.unshift(protocol === 'peer' ? head.subarray(peerPreface.length) : head);
    onDone(protocol);
  };
  socket.on('readable', read).on('error', destroy).on('end', destroy).on('close', onClose);
}

/** The HTTP/2 preface starts with "PRI"; one byte cannot distinguish it from PUT or POST. */
function protocolOf(head: Buffer): Protocol | undefined {
  if (head[0] === tlsHandshakeRecord) return 'tls';
  const start = head.subarray(0, peerPreface.length);
  if (start.equals(peerPreface)) return 'peer';
  if (start.equals(peerPreface.subarray(0, start.length))) return undefined;
  const first = head.toString('latin1', 0, 3);
  if (first === 'PRI') return 'http2';
  return 'PRI'.startsWith(first) ? undefined : 'http1';
}
