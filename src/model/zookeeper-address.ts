import { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';
import { parseHost, parsePort } from './node-address.ts';

/** The address of a ZooKeeper, written as `host:port[,host:port][/root]`. */
export interface ZookeeperAddress {
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** The znode that holds the cluster's znodes. */
  readonly root: string;
}

const rootDefault = '/quorate';
/** ZooKeeper does not accept `.` and `..`. */
const rootForm = /^(\/(?!\.\.?(\/|$))[A-Za-z0-9._-]+)+$/;

/** @throws QuorateError CONFIGURATION for any other text. */
export function parseZookeeper(text: string): ZookeeperAddress {
  const slash = text.indexOf('/');
  const root = slash === -1 ? rootDefault : text.slice(slash);
  const servers = (slash === -1 ? text : text.slice(0, slash)).split(',').map(parseServer);
  const known = servers.filter((server) => server !== undefined);
  if (known.length === servers.length && rootForm.test(root)) {
    return { servers: known, root };
  }
  throw new QuorateError(
    'CONFIGURATION',
    { text },
    `${quote(text)} is not the address of a ZooKeeper: write host:port[,host:port][/root], for example 127.0.0.1:2181/quorate`,
  );
}

/**
 * Checks the cluster's credentials for ZooKeeper, written as `user:password`.
 *
 * @throws QuorateError CONFIGURATION, without the password in its message.
 */
export function parseZookeeperAuth(text: string): string {
  // A value that was read from a file usually ends with a newline.
  const auth = text.replace(/\r?\n$/, '');
  if (/^[^:]+:.+$/.test(auth)) return auth;
  throw new QuorateError(
    'CONFIGURATION',
    {},
    'write the credentials for ZooKeeper as user:password',
  );
}

function parseServer(text: string): { host: string; port: number } | undefined {
  const colon = text.lastIndexOf(':');
  const port = parsePort(text.slice(colon + 1));
  const host = parseHost(text.slice(0, Math.max(colon, 0)));
  return port === undefined || host === undefined ? undefined : { host, port };
}
