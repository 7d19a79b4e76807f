/** The arguments and flags of `quorate replica`. */

import { parseChoice, parseMode } from '../../model/choices.ts';
import { parseHostPort } from '../../model/node-address.ts';
import { parseZoneName } from '../../model/zones.ts';
import { parseZookeeper, parseZookeeperAuth } from '../../model/zookeeper-address.ts';
import { resourceLimits, workersThatFit } from '../../runtime/resource-limits.ts';
import type { ValuesOf } from '../framework/command.ts';
import { dataFlags } from '../framework/data-flags.ts';
import { optional, optionalList, required, tlsFileFlags, toggle } from '../framework/flags.ts';
import { modeHelp, nodeFlags, zookeeperHelp } from '../framework/node-flags.ts';
import { readPort, readReplicas, readWhole } from '../framework/readers.ts';

export const replicaArguments = {
  name: required('the name of the node', String),
  port: optional('the port to listen on', readPort),
  replicasFile: optional(
    'file with all nodes, one "name host port" per line; the same for every node [default: replicas.txt]',
    readReplicas,
  ),
  mode: optional(`${modeHelp} [default: BOTH]`, parseMode),
};

export const replicaFlags = {
  ...nodeFlags,
  ...dataFlags('where it keeps its data'),
  join: optional(
    'join the running cluster of this node, host:port; once is enough, and no file is needed',
    parseHostPort,
  ),
  zone: optional('with --join: the availability zone of the new node', parseZoneName),
  host: optional('the address to listen on [default: the host in its own line]', String),
  certificate: {
    ...optional(
      'speak TLS on both ports, with the file that quorate certificates has made for this node',
      String,
    ),
    canBeOff: true,
  },
  ...tlsFileFlags,
  tls: optional(
    'required, accept (also those who come without it, while a cluster changes over) or off [default: required with a certificate]',
    (text) => parseChoice(text, tlsModes, '--tls'),
  ),
  users: {
    ...optional('file that says who may do what; quorate user makes it', String),
    canBeOff: true,
  },
  workers: {
    ...optional(
      'number of worker processes that handle client connections; 0 for none [default: one per core, at most 4; none on a single core]',
      (text) => readWhole(text, '--workers', 0, workersMax),
    ),
    aliases: ['doors'],
  },
  rebuild: toggle(
    'start empty and copy the data from the other replicas; the old data is set aside',
  ),
  acceptLostRecords: toggle(
    'where several replicas of a record are damaged, settle for the newest copy left',
  ),
  restore: toggle('start from a snapshot; for every node of a cluster that is restored as a whole'),
  // A launcher says `--no-zookeeper` to override the environment.
  zookeeper: { ...optionalList(zookeeperHelp, parseZookeeper), canBeOff: true },
  zookeeperAuth: optional(
    'user:password that protects the data in ZooKeeper; safer in QUORATE_ZOOKEEPER_AUTH',
    parseZookeeperAuth,
  ),
} as const;

const workersMax = 64;

/** Each worker costs memory, and one engine rarely keeps more than four busy. */
export function defaultWorkers(): number {
  const { cores, memoryBytes } = resourceLimits();
  return cores === 1 ? 0 : Math.min(4, cores, workersThatFit(memoryBytes));
}

const tlsModes = ['required', 'accept', 'off'] as const;

export type ReplicaArgs = ValuesOf<typeof replicaArguments & typeof replicaFlags>;
