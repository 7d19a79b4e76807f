import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';

interface LossyProxy extends Disposable {
  readonly address: string;
}

/**
 * Forwards TCP connections to `target`. Once `startsLoss` accepts a chunk from a client, that
 * connection still delivers requests but discards every response.
 */
export async function startLossyProxy(
  target: string,
  startsLoss: (chunk: Buffer) => boolean,
): Promise<LossyProxy> {
  const { hostname: host, port } = new URL(`tcp://${target}`);
  const server = createServer({ noDelay: true }, (client) => {
    const node = connect({ host, port: Number(port), noDelay: true });
    client.on('data', (chunk: Buffer) => {
      if (startsLoss(chunk)) node.unpipe(client).resume();
    });
    client.pipe(node).pipe(client);
    const close = () => {
      client.destroy();
      node.destroy();
    };
    for (const socket of [client, node]) socket.on('error', close).on('close', close);
  });
  await once(server.listen(0, host), 'listening');
  return {
    address: `${host}:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close(),
  };
}
