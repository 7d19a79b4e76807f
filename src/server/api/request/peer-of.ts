import type { Socket } from 'node:net';

/** The remote `address:port` of a socket, in the format of gRPC's `getPeer`. */
export function peerOf(socket: Pick<Socket, 'remoteAddress' | 'remotePort'> | undefined): string {
  return `${socket?.remoteAddress}:${socket?.remotePort}`;
}
