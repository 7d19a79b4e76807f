import { GcThresholds, noThresholds } from '../../protocol/gc-thresholds.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { askPromptly } from './healthy-ring.ts';

/** Returns the highest GC threshold of each token among the nodes that reply in time. */
export async function readGcThresholds(
  context: Pick<CoordinatorContext, 'clock' | 'replicas' | 'ring'>,
  timeoutMs: number,
): Promise<GcThresholds> {
  const deadlineMs = context.clock.monotonicMs() + timeoutMs;
  const read = async (node: string): Promise<GcThresholds> => {
    const reply = await askPromptly(context, node, { operation: 'read-gc-thresholds' }, deadlineMs);
    return reply.outcome === 'thresholds' ? GcThresholds.fromBytes(reply.thresholds) : noThresholds;
  };
  const nodes = context.ring.current.nodes.filter((node) => context.replicas.servesReads(node));
  const found = await Promise.all(nodes.map(read));
  return found.reduce((highest, thresholds) => highest.latest(thresholds), noThresholds);
}
