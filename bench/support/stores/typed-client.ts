import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { QuorateClient } from '../../../src/client/index.ts';
import type { RunScope } from '../run-scope.ts';
import type { Certificates } from '../servers/certificates.ts';
import { type Cluster, thisBuild } from '../servers/cluster.ts';

interface ClientOptions {
  /** The built checkout that provides the client; this checkout by default. */
  readonly build?: string;
  readonly certificates?: Certificates | undefined;
}

/** Connects a typed client to all nodes. It is closed when the scope ends. @throws QuorateError */
export async function connectClient(
  scope: RunScope,
  { addresses }: Cluster,
  { build = thisBuild, certificates }: ClientOptions = {},
): Promise<QuorateClient> {
  // Builds differ in layout, so the client is located through the package's exports.
  const require = createRequire(resolve(build, 'package.json'));
  const url = pathToFileURL(require.resolve('quorate/client'));
  const library: { QuorateClient: typeof QuorateClient } = await import(url.href);
  const client = await library.QuorateClient.connect(`quorate://${addresses.join(',')}`, {
    ...(certificates && { certificate: certificates.client }),
  });
  scope.defer(() => client.close());
  return client;
}
