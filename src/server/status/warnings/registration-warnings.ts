/** The host that a node registers in ZooKeeper, to which `zookeeper://` clients connect. */
import { everyHost, isLoopback } from '../../../model/node-address.ts';

interface Registration {
  readonly node: string;
  readonly host: string;
  readonly memberIps: readonly string[];
  readonly zookeeperHosts: readonly string[];
}

/** The host in the replicas file, or `--host` if the file has a wildcard. */
export function registeredHost(listed: string, listening: string = listed): string {
  return everyHost.includes(listed) && !everyHost.includes(listening) ? listening : listed;
}

/** Warns about a host that works only locally, unless the deployment is confined to one machine. */
export function registrationWarning(registration: Registration): string | undefined {
  const { node, host, memberIps, zookeeperHosts } = registration;
  // A development cluster on loopback may use a shared ZooKeeper.
  const others = everyHost.includes(host) ? [...memberIps, ...zookeeperHosts] : memberIps;
  if (!isLocal(host) || others.every(isLocal)) return undefined;
  return `${node} registers ${host} in ZooKeeper, which clients on other machines cannot use: list its network address in its replicas file, and restart it. To listen on every interface, pass --host ${host.includes(':') ? '::' : '0.0.0.0'}`;
}

function isLocal(host: string): boolean {
  return host === 'localhost' || isLoopback(host) || everyHost.includes(host);
}
