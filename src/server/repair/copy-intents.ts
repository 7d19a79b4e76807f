import { reached } from '../../base/rare-paths.ts';
import { everything, isWithin, type KeyRange } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { compareVersions } from '../../model/version.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { Intent } from '../protocol/intent-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { Storage } from '../storage/records/storage.ts';
import { versionUnlessCorrupt } from '../storage/records/visible-version.ts';

interface CopyContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly storage: Pick<Storage, 'intents' | 'versionOf'>;
}

interface Selection {
  readonly tokens: TokenSet;
  readonly range?: KeyRange;
  /** See `CopyOptions.epoch`. */
  readonly epoch?: number | undefined;
}

/**
 * Copies a peer's intents, which a majority must keep holding after a ring change or a loss of data. Call it
 * before copying records, or an intent that its record replaces in between would be missed. Call it after
 * another request to that peer, whose reply tells this node whether transactions are enabled.
 *
 * @returns whether all intents were copied.
 * @throws StorageError if a write fails.
 */
export async function copyIntents(
  context: CopyContext,
  source: string,
  { tokens, range = everything, epoch }: Selection,
): Promise<boolean> {
  const { ring, storage } = context;
  if (!ring.current.hasTransactions) return true;
  const isWanted = ({ key, version }: Intent) =>
    isWithin(key, range) && compareVersions(versionUnlessCorrupt(storage, key), version) < 0;
  for (let key: Uint8Array | undefined = range.start; key !== undefined && isWithin(key, range);) {
    const request = { operation: 'list-intents', epoch, key, tokens: tokens.toBytes() } as const;
    const reply = await askReplica(context, source, request);
    if (reply.outcome !== 'intents') return false;
    const wanted = reply.intents.filter(isWanted);
    if (wanted.length > 0) reached('transaction: intent is copied');
    await Promise.all(wanted.map((intent) => storage.intents.add(intent)));
    key = reply.next;
  }
  return true;
}
