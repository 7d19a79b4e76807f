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
  /** The only address to call. */
  readonly coordinator?: string | undefined;
}

/** Imports an entry point of a built checkout. Builds differ in layout, so its exports locate the file. */
export function importFrom<Module>(build: string, entryPoint: string): Promise<Module> {
  const require = createRequire(resolve(build, 'package.json'));
  return import(pathToFileURL(require.resolve(entryPoint)).href);
}

/** Connects a typed client to all nodes. It is closed when the scope ends. @throws QuorateError */
export async function connectClient(
  scope: RunScope,
  { addresses }: Cluster,
  { build = thisBuild, certificates, coordinator }: ClientOptions = {},
): Promise<QuorateClient> {
  const library = await importFrom<{ QuorateClient: typeof QuorateClient }>(
    build,
    'quorate/client',
  );
  const client = await library.QuorateClient.connect(
    `quorate://${coordinator ?? addresses.join(',')}`,
    {
      ...(certificates && { certificate: certificates.client }),
      ...(coordinator && { coordinator }),
    },
  );
  scope.defer(() => client.close());
  return client;
}
