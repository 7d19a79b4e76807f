/** Starts the system's ZooKeeper for tests through `src/cli/cluster/local-zookeeper.ts`. */
import { findZookeeper, LocalZookeeper } from '../../../src/cli/cluster/local-zookeeper.ts';
import { parseZookeeper } from '../../../src/model/zookeeper-address.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { clientConnections } from '../../../src/zookeeper/zookeeper-connection.ts';
import { ZookeeperSession } from '../../../src/zookeeper/zookeeper-session.ts';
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

/** Deletes a root, as `zkCli.sh deleteall` does. */
export async function deleteRoot(address: string): Promise<void> {
  const components = { clock: new SystemClock(), random: new SystemRandom(), logger: silentLogger };
  const { servers, root } = parseZookeeper(address);
  const session = new ZookeeperSession(
    { ...components, connect: clientConnections() },
    { servers, root: '', sessionTimeoutMs: 6_000 },
  );
  const deleteAll = async (path: string): Promise<void> => {
    for (const name of (await session.children(path)) ?? []) await deleteAll(`${path}/${name}`);
    await session.delete(path);
  };
  await new Promise<void>((resolve) => {
    session.onState((state) => state === 'connected' && resolve());
    session.start();
  });
  await deleteAll(root).finally(() => session.stop());
}

export { findZookeeper as zookeeperInstallation };
