import { Client, credentials, type MethodDefinition } from '@grpc/grpc-js';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { channelOptions } from '../../../src/client/transport/channel.ts';
import type { RunScope } from '../run-scope.ts';

/** Calls a method that sends one response, on the node with the given index. */
export type Call = <Request, Response>(
  node: number,
  method: Pick<
    MethodDefinition<Request, Response>,
    'path' | 'requestSerialize' | 'responseDeserialize'
  >,
  request: Request,
) => Promise<Response>;

/** Connects with plain grpc-js, so both stores have the same client, without retries or failover. */
export function connectNodes(
  { clock, defer }: RunScope,
  addresses: readonly string[],
  timeoutMs: number,
): Call {
  const clients = addresses.map(
    (address) => new Client(address, credentials.createInsecure(), channelOptions),
  );
  for (const client of clients) defer(() => client.close());
  // On the wire, a stream of one message, such as Quorate's Acquire, is a unary response.
  return (node, { path, requestSerialize, responseDeserialize }, request) =>
    new Promise((resolve, reject) => {
      const client = clients[node];
      if (client === undefined) throw new QuorateError('INTERNAL', {}, `no node ${node}`);
      client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        { deadline: clock.realtimeMs() + timeoutMs },
        (error, response) => (response === undefined ? reject(error) : resolve(response)),
      );
    });
}
