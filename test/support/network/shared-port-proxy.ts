import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { freePorts } from '../processes.ts';

/**
 * Starts a TCP proxy whose connections all have the same source address and port. TCP allows that
 * because each goes to another loopback address, so the server must listen on 0.0.0.0.
 * Only Linux has those addresses by default.
 */
export async function startSharedPortProxy(port: number) {
  const [localPort] = await freePorts(1);
  const sockets = new Set<Socket>();
  let count = 0;
  const server = createServer({ noDelay: true }, (client) => {
    const host = `127.1.${++count >> 7}.${1 + (count & 127)}`;
    const upstream = connect({ host, port, localAddress: '127.0.0.1', localPort, noDelay: true });
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from);
      from.pipe(to);
      from.on('error', () => to.destroy());
      from.on('close', () => {
        sockets.delete(from);
        to.destroySoon();
      });
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** The `address:port` that the server sees. */
    source: `127.0.0.1:${localPort}`,
    openConnections: () => Math.ceil(sockets.size / 2),
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

export type SharedPortProxy = Awaited<ReturnType<typeof startSharedPortProxy>>;
