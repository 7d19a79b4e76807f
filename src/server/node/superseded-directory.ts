import { QuorateError } from '../../base/quorate-error.ts';
import { allTokens } from '../../model/token-set.ts';
import { distantMark } from '../peers/identity/data-history.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { oldCopyAdvice } from '../status/founding-advice.ts';
import { withReplaced } from '../storage/state/node-state.ts';
import { OptionalRow } from '../storage/state/text-row.ts';
import type { OpenDirectory } from './disk.ts';

/**
 * Refuses a directory that a peer has refused as outdated, unless the operator accepts the loss. See rule 8 in
 * `peers/identity/data-history.ts`. A setting that the previous start had too is no answer to the refusal: it
 * may be left over from an earlier repair.
 *
 * @throws QuorateError CONFIGURATION
 */
export async function checkSuperseded(
  { logger, node, random }: Omit<NodeContext, 'ring'>,
  { dataId, stateFile, tables }: OpenDirectory,
  acceptsLoss = false,
): Promise<void> {
  const setting = new OptionalRow(tables, 'accepts-loss');
  const wasSet = setting.read() !== undefined;
  if (wasSet !== acceptsLoss) await setting.write(acceptsLoss ? [] : undefined);
  const state = stateFile.read();
  const { clusterId, marks, replaced } = state.provenance;
  if (!replaced.includes(dataId)) return;
  const message = `${node} has an old copy of its data directory: a peer has refused it before; if ${node} now runs elsewhere, disable this service; otherwise ${oldCopyAdvice}; for quorate cluster, that flag is QUORATE_ACCEPT_LOST_RECORDS=true`;
  if (!acceptsLoss || wasSet) throw new QuorateError('CONFIGURATION', { node }, message);
  logger.warn('accepting an old copy of the data directory: acknowledged writes may be lost');
  const provenance = {
    clusterId,
    replaced: replaced.filter((id) => id !== dataId),
    marks: [distantMark(marks.at(-1) ?? 0n, random.uint64())],
  };
  // As in a snapshot, an unclean stop with writes on all tokens makes the replicas repair each other.
  await stateFile.write({ ...state, provenance, isClean: false, writing: allTokens });
}

/** Persists that a seed node has refused the directory as outdated. The engine does so for a peer. */
export async function recordRefusal(directory: OpenDirectory, error: unknown): Promise<void> {
  if (!QuorateError.from(error).details['isSuperseded']) return;
  await directory.stateFile.write(withReplaced(directory.stateFile.read(), [directory.dataId]));
}
