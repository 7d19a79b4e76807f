import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { QuorateError } from '../../base/quorate-error.ts';
import { quote } from '../../base/quote.ts';
import type { Seed } from '../../client/routing/seeds.ts';
import { formatHostPort } from '../../model/node-address.ts';
import { parseTarget, zookeeperScheme } from '../../model/target.ts';
import { parseZookeeper } from '../../model/zookeeper-address.ts';
import { type FailedNode, nameOf } from './coordinator-selector.ts';
import { usageError } from './exit-code.ts';
import type { ConnectionArgs } from './pinned-client.ts';
import { readReplicas } from './readers.ts';

/** Where a command finds the cluster: some of its nodes, or a ZooKeeper that knows them. */
export interface TargetArgs extends ConnectionArgs {
  /** As `host:port[,host:port]` or `zookeeper://…`. */
  readonly server: string | undefined;
  /** As `zookeeper://…`. */
  readonly zookeeper: string | undefined;
}

/** The target named by the flags; `undefined` if they name none. */
export function givenTarget({
  server,
  zookeeper,
  certificate,
  tlsCa,
}: TargetArgs): string | undefined {
  if (!server?.startsWith(tlsScheme)) return zookeeper ?? server;
  if ((certificate ?? tlsCa) !== undefined) return server.slice(tlsScheme.length);
  throw usageError(`${server} needs --certificate or --tls-ca to verify the node`);
}

/**
 * The target named by the flags, by default the cluster that `quorate cluster` runs from this
 * folder.
 */
export function targetOf(args: TargetArgs): string {
  return givenTarget(args) ?? localNodes();
}

const tlsScheme = 'https://';

/** The client port of the first node of a default cluster. */
export const portDefault = 9090;

/** The replicas file that commands look for in the current directory. */
export const replicasFile = 'replicas.txt';
const shippedFile = fileURLToPath(new URL('../../../../replicas.txt', import.meta.url));

/** Falls back to the bundled replicas file if the default one does not exist. */
export function replicasPath(path: string): string {
  return path === replicasFile && !existsSync(path) ? shippedFile : path;
}

function localNodes(): string {
  return readReplicas(replicasPath(replicasFile)).map(formatHostPort).join(',');
}

/** Validates and normalizes a target. @throws QuorateError CONFIGURATION */
export function readTarget(text: string): string {
  if (text.includes('@')) {
    throw usageError('an address cannot contain credentials: pass the API token in QUORATE_SECRET');
  }
  const queryStart = text.indexOf('?');
  if (queryStart !== -1) {
    throw usageError(
      `${quote(text.slice(queryStart))} is not supported in an address: use flags instead, such as --timeout`,
    );
  }
  const target = parseTarget(
    text.startsWith(zookeeperScheme) ? text : text.split(',').map(toHostPort).join(','),
  );
  return target.kind === 'nodes' ? target.addresses.join(',') : text;
}

/** Like {@link readTarget}, but keeps `https://` so that {@link givenTarget} can insist on TLS. */
export function readServers(text: string): string {
  if (!text.includes(tlsScheme)) return readTarget(text);
  return tlsScheme + readTarget(text.replaceAll(tlsScheme, 'http://'));
}

/** Accepts a dashboard URL, and a host without a port. A bare number is not taken for a host. */
function toHostPort(address: string): string {
  if (address.startsWith('http://')) return address.slice('http://'.length).replace(/\/$/, '');
  return /^(?!\d+$)([\w.-]+|\[.*\])$/.test(address) ? `${address}:${portDefault}` : address;
}

/** Reads a client's `--zookeeper`; `--no-zookeeper` arrives as false. */
export function readZookeeperTarget(given: string | false | undefined): string | undefined {
  if (typeof given !== 'string') return undefined;
  parseZookeeper(given);
  return `${zookeeperScheme}${given}`;
}

/** Describes a failover: why each node failed, and the new coordinator. */
export function describeFailover(left: readonly FailedNode[], to: Seed): string {
  const reasons = left.map(({ node, error }) => `${nameOf(node)} ${describeFailure(error)}`);
  const isSame = left.at(-1)?.node.address === to.address;
  return `${reasons.join(', ')}; going through ${nameOf(to)} ${isSame ? 'again' : 'now'}`;
}

function describeFailure(error: QuorateError): string {
  switch (error.code) {
    case 'CONNECTION_FAILED':
      return error.mayHaveApplied
        ? 'disconnected during a write'
        : `cannot be reached (${error.details['reason']})`;
    case 'NODE_NOT_READY':
      return 'is not ready';
    case 'CLOCK_SKEW':
      return 'has a clock that differs from the others';
    case 'READ_TIMEOUT':
      return 'timed out';
    default:
      return error.mayHaveApplied ? 'could not confirm a write' : `failed (${error.code})`;
  }
}
