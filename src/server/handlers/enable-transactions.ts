import type { Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reservedKeys } from '../../model/decision-key.ts';
import type { RingKeeper } from '../../model/ring.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { supportsTransactions } from '../peers/identity/handshake.ts';
import type { LinkSet } from '../peers/link-set.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';

/** The components that {@link enableTransactions} uses. */
export interface EnableComponents extends NodeContext {
  readonly coordinator: Pick<Coordinator, 'list'>;
  readonly links: LinkSet;
  readonly replicas: ReplicaDirectory;
  readonly ring: RingKeeper;
}

const confirmMsMax = 5_000;

/** @throws QuorateError naming the obstacle, unless transactions are enabled or can be enabled now. */
export async function checkTransactions(components: EnableComponents): Promise<void> {
  const { coordinator, ring } = components;
  requireEveryNode(components);
  if (ring.current.hasTransactions) return;
  const query = {
    range: reservedKeys,
    level: 'ALL',
    limit: 1,
    isKeysOnly: true,
    isReverse: false,
  } as const;
  if ((await Array.fromAsync(coordinator.list(query))).length === 0) return;
  const message = String.raw`transactions need the keys that start with \xffquorate/decision/, but some exist: copy them to other keys, and delete them`;
  throw QuorateError.invalid('action', message);
}

/**
 * Enables transactions in a cluster that an earlier release has created. This node raises its data format and
 * sends its ring to the others, which then do the same.
 *
 * @throws QuorateError as {@link checkTransactions}, or if a node does not confirm the change.
 */
export async function enableTransactions(
  components: EnableComponents,
  execution?: Execution,
): Promise<void> {
  const { logger, ring } = components;
  await checkTransactions(components);
  requireEveryNode(components);
  execution?.noteEffect();
  ring.enableTransactions();
  const { nodes } = ring.current;
  // A peer handles a request only after it has adopted the ring that precedes it on the stream.
  const request = { operation: 'read-gc-thresholds' } as const;
  const replies = await Promise.all(
    nodes.map((node) => askReplica(components, node, request, 'urgent', confirmMsMax)),
  );
  const silent = nodes.filter((_node, index) => replies[index]?.outcome !== 'thresholds');
  logger.info('transactions are enabled');
  if (silent.length === 0) return;
  const message = `transactions are enabled, but ${silent.join(', ')} did not confirm it: a node that runs this release catches up when it reconnects`;
  throw new QuorateError('REPLICA_FAILURE', { mayHaveApplied: true }, message);
}

function requireEveryNode({ links, node: own, replicas, ring }: EnableComponents): void {
  for (const node of ring.current.nodes) {
    const release = links.linkTo(node)?.welcome?.release;
    const refuse = (problem: string) =>
      new QuorateError(
        'NOT_ENOUGH_REPLICAS',
        { mayHaveApplied: false },
        `enabling transactions needs every node, but ${node} ${problem}`,
      );
    if (!links.isLive(node))
      throw refuse('cannot be reached: start it, or remove it from the ring');
    if (node !== own && release !== undefined && !supportsTransactions(release))
      throw QuorateError.invalid(
        'action',
        `${node} runs Quorate ${release.version}, which has no transactions: upgrade it first`,
      );
    if (!replicas.servesReads(node)) throw refuse('is rebuilding: wait until it has finished');
    if (!replicas.takesWrites(node))
      throw refuse('cannot write to its disk: follow the advice of quorate status');
  }
}
