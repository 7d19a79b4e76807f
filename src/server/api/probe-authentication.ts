import { type ChannelCredentials, Client, status } from '@grpc/grpc-js';
import { resolvedTarget } from '../../runtime/grpc-resolver.ts';
import { methods } from '../../wire/schema/methods.ts';

/**
 * Asks a node's client port for its status, without the credentials of a user.
 *
 * @param deadline in Unix milliseconds.
 * @returns whether the node requires authentication; `undefined` if the call fails otherwise.
 */
export function probeAuthentication(
  address: string,
  credentials: ChannelCredentials,
  deadline: number,
): Promise<boolean | undefined> {
  const client = new Client(resolvedTarget(address), credentials, { 'grpc.enable_http_proxy': 0 });
  const unchanged = (bytes: Buffer): Buffer => bytes;
  const { path } = methods.describeCluster;
  return new Promise((resolve) => {
    client.makeUnaryRequest(path, unchanged, unchanged, Buffer.alloc(0), { deadline }, (error) => {
      client.close();
      if (error === null) resolve(false);
      else resolve(error.code === status.UNAUTHENTICATED ? true : undefined);
    });
  });
}
