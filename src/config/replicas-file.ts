import type { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';
import {
  formatHostPort,
  type NodeAddress,
  parseHost,
  parsePort,
  peerPortOf,
  portMax,
} from '../model/node-address.ts';
import { tokenCount } from '../model/partitioner.ts';
import { zoneNameProblem } from '../model/zones.ts';
import { type ReplicaRow, replicaRows } from './replica-rows.ts';
import { errorAt, type SourceLine } from './source-line.ts';

/**
 * The file that lists the nodes, one `name host port [peer-port] [zone=NAME]` per line. Its order is the order of
 * the ring, so all nodes need the same lines. Errors name the file and the line, as a compiler's do.
 */

/** A node owns at least one token. */
const nodesMax = tokenCount;
const namePattern = /^[A-Za-z0-9._-]{1,63}$/;

/** Whether a text is a valid name for a node. */
export function isNodeName(text: string): boolean {
  return namePattern.test(text);
}

/**
 * Parses a replicas file.
 *
 * @param path the file's path, for error messages.
 * @throws QuorateError CONFIGURATION naming file and line.
 */
export function parseReplicas(text: string, path: string): readonly NodeAddress[] {
  const replicas: NodeAddress[] = [];
  const lineOf = new Map<string, number>();
  for (const row of replicaRows(text, path)) {
    const place = row.source;
    const replica = parseRow(row);
    const peers = formatHostPort({ host: replica.host, port: peerPortOf(replica) });
    for (const taken of new Set([
      `name ${replica.name}`,
      `address ${formatHostPort(replica)}`,
      `address ${peers}`,
    ])) {
      const first = lineOf.get(taken);
      if (first !== undefined) {
        throw invalidLine(
          place,
          `the ${taken} is already used on line ${first}; it must be unique`,
        );
      }
      lineOf.set(taken, place.line);
    }
    replicas.push(replica);
    if (replicas.length > nodesMax) {
      throw invalidLine(
        place,
        `there are more than ${nodesMax} nodes, the most that a ring can have`,
      );
    }
  }
  if (replicas.length > 0) return replicas;
  throw invalidLine(
    { path, line: 1 },
    'no nodes are listed; add one "name host port" line per node',
  );
}

function parseRow({ text: line, cells, source: place, zone }: ReplicaRow): NodeAddress {
  const zoneProblem = zone === undefined ? undefined : zoneNameProblem(zone);
  if (zoneProblem !== undefined) throw invalidLine(place, zoneProblem);
  if (cells.some((cell) => /\bzone=/i.test(cell))) {
    throw invalidLine(place, `zone=NAME must appear once, as the last field of ${quote(line)}`);
  }
  const [name = '', host = '', portText = '', peerPortText, ...rest] = cells;
  if (portText === '' || rest.length > 0) {
    throw invalidLine(
      place,
      `${quote(line)} is not "name host port", "name host:port" or "name host port peer-port"`,
    );
  }
  if (!isNodeName(name)) {
    throw invalidLine(
      place,
      `${quote(name)} is not a valid node name; use 1 to 63 of the characters A-Z a-z 0-9 . _ -`,
    );
  }
  const port = readPort(portText, place);
  const peerPort = peerPortText === undefined ? undefined : readPort(peerPortText, place);
  const bare = parseHost(host);
  if (bare === undefined || /^\d{2,}$/.test(bare)) {
    throw invalidLine(
      place,
      `${quote(host)} is not a valid host; use a host name or IP address, followed by the port`,
    );
  }
  return {
    name,
    host: bare,
    port,
    ...(peerPort !== undefined && { peerPort }),
    ...(zone && { zone }),
  };
}

function readPort(text: string, place: SourceLine): number {
  const port = parsePort(text);
  if (port !== undefined) return port;
  throw invalidLine(place, `${quote(text)} is not a port; use a number from 1 to ${portMax}`);
}

function invalidLine(place: SourceLine, message: string): QuorateError {
  return errorAt(place, `${message}.`);
}
