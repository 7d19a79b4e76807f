import type { Socket } from 'node:net';

/** The remote `address:port` of a socket, for display. It does not identify a connection. */
export function peerOf(socket: Socket): string {
  return `${socket.remoteAddress}:${socket.remotePort}`;
}
