import { membersPath } from '../../zookeeper/paths.ts';
import { ringPath } from '../../zookeeper/znode-data.ts';
import type { ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';

/**
 * ZooKeeper sets an ACL only when it creates a znode, so a password does not protect an older root. A node
 * must not close the root itself, which would lock out the nodes that do not have the password yet.
 */
export async function openRootWarning(session: ZookeeperSession): Promise<string | undefined> {
  const isOpen = (path: string) => session.isWorldWritable(path).catch(() => false);
  if (!(await Promise.all(['/', membersPath, ringPath].map(isOpen))).includes(true)) return;
  return `ZooKeeper clients without the password can change ${session.root}: once every node has the password, run "addauth digest USER:PASSWORD" and "setAcl -R ${session.root} world:anyone:r,auth::cdrwa" in zkCli.sh`;
}
