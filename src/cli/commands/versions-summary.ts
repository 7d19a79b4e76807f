import type { ClusterAnswer } from '../../client/transport/responses.ts';

/** The line of `quorate status` that shows how far a rolling upgrade has come. */
export function versionsSummary(nodes: ClusterAnswer['nodes']): string {
  const namesByVersion = new Map<string, readonly string[]>();
  for (const { name, version = 'unknown' } of nodes) {
    namesByVersion.set(version, [...(namesByVersion.get(version) ?? []), name]);
  }
  const groups = [...namesByVersion].map(
    ([version, names]) =>
      `${version} on ${names.length === nodes.length ? 'all nodes' : names.join(', ')}`,
  );
  return `version ${groups.join('; ')}`;
}
