import type { KeyRange } from '../../../model/key-range.ts';
import { GcThresholds, noThresholds } from '../../protocol/gc-thresholds.ts';
import type { ReplicaRequest } from '../../protocol/replica-messages.ts';
import { askPromptly, healthyRing } from '../batch/healthy-ring.ts';
import type { CoordinatorContext } from '../plan/context.ts';

/**
 * Checks whether no replica has a record in a key range. If so, a get at ALL of any key in the range
 * would report only the GC threshold of its token, so two requests per node replace all those gets.
 *
 * @returns the GC thresholds; `undefined` if a replica has a record or does not reply in time, and
 * during a ring change.
 */
export async function probeEmptyRange(
  context: Pick<CoordinatorContext, 'clock' | 'replicas' | 'ring'>,
  range: KeyRange,
  timeoutMs: number,
): Promise<GcThresholds | undefined> {
  const healthy = healthyRing(context);
  if (healthy === undefined) return undefined;
  const { ring, owners } = healthy;
  const deadlineMs = context.clock.monotonicMs() + timeoutMs;
  const ask = (node: string, request: ReplicaRequest) =>
    askPromptly(context, node, request, deadlineMs);
  const probe = async (node: string): Promise<GcThresholds | undefined> => {
    const tokens = ring.tokensHeld(node).toBytes();
    const slice = await ask(node, {
      operation: 'read-slice',
      ...{ epoch: ring.epoch, range, tokens, sent: tokens, groups: [] },
      ...{ isReverse: false, isOutline: true, limit: 1, bytesMax: 1 },
    });
    if (slice.outcome !== 'slice' || slice.last !== undefined) return undefined;
    if (slice.records.entries.length + slice.corrupt.length > 0) return undefined;
    // Read the thresholds last, so that they cover every tombstone purged before the scan.
    const reply = await ask(node, { operation: 'read-gc-thresholds' });
    return reply.outcome === 'thresholds' ? GcThresholds.fromBytes(reply.thresholds) : undefined;
  };
  const found = await Promise.all(owners.map(probe));
  if (!found.every((thresholds) => thresholds !== undefined)) return undefined;
  return found.reduce((highest, thresholds) => highest.latest(thresholds), noThresholds);
}
