/** The znode below the cluster's root that has one ephemeral child for each running node. */
export const membersPath = '/members';

export function memberPath(node: string): string {
  return `${membersPath}/${node}`;
}
