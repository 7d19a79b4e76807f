import type { Socket } from 'node:net';

/** Who is at the other end of a connection, as `address:port`: as gRPC names its clients. */
export function peerOf(socket: Pick<Socket, 'remoteAddress' | 'remotePort'> | undefined): string {
  return `${socket?.remoteAddress}:${socket?.remotePort}`;
}
