import { statSync } from 'node:fs';
import { parseReplicas } from '../../config/replicas-file.ts';
import { errorAt } from '../../config/source-line.ts';
import type { NodeAddress } from '../../model/node-address.ts';
import type { Clock } from '../../runtime/clock.ts';
import { FollowedFile } from '../../runtime/followed-file.ts';
import type { Logger } from '../../runtime/logger.ts';
import { readTextFile } from '../../runtime/text-file.ts';

/** The current lines of the replicas file. */
export interface ReplicasView {
  readonly current: readonly NodeAddress[];
  /** Whether the last reload failed. */
  readonly isStale?: boolean;
}

/**
 * Follows the addresses in a replicas file. The names and their order define the initial ring, so
 * a version of the file that changes them is not loaded.
 *
 * @param initial the nodes that the file listed when the node started.
 */
export function followReplicas(
  components: { readonly clock: Clock; readonly logger: Logger },
  path: string | undefined,
  initial: readonly NodeAddress[],
): ReplicasView {
  // A pipe can be read only once.
  if (path === undefined || !statSync(path, { throwIfNoEntry: false })?.isFile())
    return { current: initial };
  return new FollowedFile<readonly NodeAddress[]>(components, [path], (previous) => {
    // Scripts start nodes from temporary files.
    if (statSync(path, { throwIfNoEntry: false }) === undefined) return previous ?? initial;
    const replicas = parseReplicas(readTextFile(path), path);
    if (namesOf(replicas) === namesOf(initial)) return replicas;
    throw errorAt(
      { path, line: 1 },
      `only addresses may change; list ${namesOf(initial)} in this order, and use quorate ring to add or remove nodes.`,
    );
  });
}

function namesOf(replicas: readonly NodeAddress[]): string {
  return replicas.map(({ name }) => name).join(', ');
}
