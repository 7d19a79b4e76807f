/** Starts the system's ZooKeeper for tests through `src/cli/cluster/local-zookeeper.ts`. */
import { findZookeeper, LocalZookeeper } from '../../../src/cli/cluster/local-zookeeper.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { skipWithoutTool } from '../requirements.ts';

export function skipWithoutZookeeper(): string | false {
  const tool = 'ZooKeeper (libzookeeper-java on Debian, or set ZOOKEEPER_HOME)';
  return skipWithoutTool(tool, findZookeeper() !== undefined);
}

/**
 * @param sessionMsMax the longest session timeout that the server grants.
 * @returns a running server, which the caller stops, or `undefined` if ZooKeeper is not installed.
 */
export async function startZookeeper(sessionMsMax?: number): Promise<LocalZookeeper | undefined> {
  const installation = findZookeeper();
  if (installation === undefined) return undefined;
  const zookeeper = new LocalZookeeper(
    { clock: new SystemClock() },
    { installation, ...(sessionMsMax !== undefined && { sessionMsMax }) },
  );
  await zookeeper.start();
  return zookeeper;
}

export { findZookeeper as zookeeperInstallation };
