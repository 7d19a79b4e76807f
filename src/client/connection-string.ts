import { QuorateError } from '../base/quorate-error.ts';
import { parseBoolean } from '../model/choices.ts';
import { consistencyLevels, parseConsistencyLevel } from '../model/consistency-level.ts';
import { parseDuration } from '../model/duration.ts';
import { nodesScheme, parseTarget, type Target, zookeeperScheme } from '../model/target.ts';
import type { ConnectOptions } from './keys/key-view.ts';

/**
 * Where a cluster is and how to use it, in one text:
 *
 *     [quorate://][user:secret@]host:port[,host:port...][?consistency=quorum&timeout=2s&...]
 *     zookeeper://host:port[,host:port...][/root][?...]
 *
 * The first names some nodes, which tell of the others; the second a ZooKeeper that knows them.
 */
export interface ConnectionString {
  readonly seeds: Target;
  readonly options: ConnectOptions;
}

const form = 'quorate://host:port[,host:port] or zookeeper://host:port[,host:port][/root]';

const parameters: Readonly<Record<string, (text: string) => ConnectOptions>> = {
  consistency: (text) => ({ consistency: parseLevel(text) }),
  timeout: (text) => ({ timeoutMs: parseDuration(text) }),
  'connect-timeout': (text) => ({ connectTimeoutMs: parseDuration(text) }),
  coordinator: (text) => ({ coordinator: text }),
  'cluster-id': (text) => ({ clusterId: text }),
  pipelining: (text) => ({ pipelining: parseBoolean(text, 'pipelining') }),
  hedging: (text) => ({ hedging: parseBoolean(text, 'hedging') }),
  certificate: (text) => ({ certificate: text }),
  'number-keys': (text) => ({ numberKeys: text as ConnectOptions['numberKeys'] }),
  'tls-key': (text) => ({ tlsKey: text }),
  'tls-ca': (text) => ({ tlsCa: text }),
  'tls-cluster': (text) => ({ tlsCluster: text }),
  'tls-server-name': (text) => ({ tlsServerName: text }),
  secret: (text) => ({ secret: text }),
};

/** @throws QuorateError CONFIGURATION that says what is wrong and what to write. */
export function parseConnectionString(target: string): ConnectionString {
  // A program without types may have none, or a URL.
  const given = String(target).trim();
  const text = bareAddressPattern.test(given) ? nodesScheme + given : given;
  const question = text.indexOf('?');
  const place = question === -1 ? text : text.slice(0, question);
  const options = parseParameters(question === -1 ? '' : text.slice(question + 1));
  if (!place.startsWith(nodesScheme) && !place.startsWith(zookeeperScheme)) {
    throw refused(text, `"${text}" names no cluster: write ${form}`);
  }
  const [, secret, nodes] = userPattern.exec(place) ?? [];
  if (secret === undefined) return { seeds: parseTarget(place), options };
  return { seeds: parseTarget(`${nodesScheme}${nodes}`), options: { secret, ...options } };
}

/** A target that has a port and no scheme. */
const bareAddressPattern = /^[^/?]+:\d+\/?(?:[,?]|$)/;

/** The secret says who it is; the name before it is for people. */
const userPattern = /^quorate:\/\/[^:@/,]*:([^@/,]+)@(.*)$/;

function parseParameters(query: string): ConnectOptions {
  let options: ConnectOptions = {};
  for (const [name, text] of new URLSearchParams(query)) {
    const parse = Object.hasOwn(parameters, name) ? parameters[name] : undefined;
    if (parse === undefined) {
      const known = Object.keys(parameters).join(', ');
      throw refused(name, `there is no parameter "${name}": use ${known}`);
    }
    options = { ...options, ...parse(text) };
  }
  return options;
}

function parseLevel(text: string) {
  const level = parseConsistencyLevel(text);
  if (level !== undefined) return level;
  throw refused(text, `consistency "${text}" is unknown: use ${consistencyLevels.join(', ')}`);
}

function refused(text: string, message: string): QuorateError {
  return new QuorateError('CONFIGURATION', { text }, message);
}
