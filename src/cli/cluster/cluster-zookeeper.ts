import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import { findZookeeper, LocalZookeeper } from './local-zookeeper.ts';

/** The ZooKeeper of a local cluster: external, started by the launcher, or none. */
export interface ClusterZookeeper {
  /** In the syntax of `--zookeeper`; `undefined` for static membership. */
  readonly address: string | undefined;
  /** The banner's description of the membership mode. */
  readonly description: string;
  /** Present if the launcher started it. */
  stop?(): Promise<void>;
}

/**
 * Selects a ZooKeeper and starts it if necessary. Falls back to static membership.
 *
 * @param requested the value of `--zookeeper`: `false` for `--no-zookeeper`, or `undefined` to look
 * for a local installation.
 */
export async function chooseZookeeper(
  clock: Clock,
  requested: string | false | undefined,
  say: (message: string) => void,
): Promise<ClusterZookeeper> {
  if (requested === false) return staticMembership('--no-zookeeper turned ZooKeeper off');
  if (requested !== undefined)
    return { address: requested, description: `ZooKeeper at ${requested}.` };
  const installation = findZookeeper();
  if (installation === undefined) return staticMembership('no ZooKeeper was found on this machine');
  const zookeeper = new LocalZookeeper({ clock }, { installation });
  try {
    say(`starting the ZooKeeper found in ${installation.source}`);
    await zookeeper.start();
  } catch (error: unknown) {
    say(QuorateError.from(error).message);
    await zookeeper.stop();
    return staticMembership('the ZooKeeper on this machine did not start');
  }
  return {
    address: `${zookeeper.address}/quorate`,
    description: `ZooKeeper at ${zookeeper.address}, started for this cluster and stopped with it.`,
    stop: () => zookeeper.stop(),
  };
}

function staticMembership(reason: string): ClusterZookeeper {
  return { address: undefined, description: `static, from the replicas file; ${reason}.` };
}
