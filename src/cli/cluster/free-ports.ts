import { createServer } from 'node:net';
import type { QuorateError } from '../../base/quorate-error.ts';
import { formatHostPort, type NodeAddress, peerPortOf } from '../../model/node-address.ts';
import { usageError } from '../framework/exit-code.ts';
import type { ClusterLayout } from './cluster-layout.ts';

/**
 * Checks all ports before any node starts. Otherwise the nodes whose ports are free would start,
 * and might join the cluster that uses the taken one.
 *
 * @throws QuorateError CONFIGURATION that names the taken port and the next step.
 */
export async function checkPorts(
  replicas: readonly NodeAddress[],
  layout: ClusterLayout,
): Promise<void> {
  for (const replica of replicas) {
    for (const port of [replica.port, peerPortOf(replica)]) {
      const code = await tryListen({ ...replica, port });
      if (code !== undefined) throw listenError({ ...replica, port }, code, layout);
    }
  }
}

/** Binds and releases a port. @returns the error code if binding fails. */
function tryListen({ host, port }: NodeAddress): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

function listenError(
  replica: NodeAddress,
  code: string,
  { path, isGenerated }: ClusterLayout,
): QuorateError {
  const { name, port } = replica;
  const address = formatHostPort(replica);
  if (isGenerated) {
    return usageError(`${name} cannot listen on ${address} (${code}): choose another --port`);
  }
  const message =
    code === 'EADDRINUSE'
      ? `port ${port} of ${name} is taken (${address}): is a cluster already running? Stop it, or give ${name} another port in ${path}`
      : `${name} cannot listen on ${address} (${code}): all nodes of a local cluster need addresses of this machine; change ${path}, or run \`quorate replica\` on ${replica.host}`;
  return usageError(message);
}
