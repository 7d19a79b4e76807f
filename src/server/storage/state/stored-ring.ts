import { decodeText, encodeText } from '../../../base/bytes.ts';
import { firstEpoch, type Ring } from '../../../model/ring.ts';
import { formatVersion, parseVersion, type Version } from '../../../model/version.ts';
import type { RingVote } from '../../protocol/topology-messages.ts';
import { formatRing, parseRing } from '../../ring/ring-text.ts';
import type { StateFormat } from './disk-state-file.ts';

/** The contents of the `ring` file: the current ring and the Paxos acceptor state for the next. */
export interface StoredRing {
  /** `undefined` while the initial ring, from the replicas file, is current and has no baseline. */
  readonly ring: Ring | undefined;
  /** Highest ballot promised for the next ring. */
  readonly promised: Version | undefined;
  /** Proposal accepted for the next ring. */
  readonly accepted: RingVote | undefined;
  /** First epoch this node may vote on. Its votes on earlier epochs may have been lost. */
  readonly votesFrom: number;
  /**
   * Set if a rebuild took `ring` from the files of a cluster member: the ID of that cluster, or
   * empty if the ID was unreadable.
   */
  readonly formerCluster?: string | undefined;
}

export const noStoredRing: StoredRing = {
  ring: undefined,
  promised: undefined,
  accepted: undefined,
  votesFrom: 0,
};

/** The stored ring, unless it is the initial one, which the replicas file defines. */
export function changedRing(stored: StoredRing | undefined): Ring | undefined {
  return stored?.ring?.epoch === firstEpoch ? undefined : stored?.ring;
}

/** The state after a disk loss. The node has forgotten its promises, so it abstains. */
export function lostRing({ ring, formerCluster }: StoredRing = noStoredRing): StoredRing {
  return { ...noStoredRing, ring, formerCluster, votesFrom: Number.MAX_SAFE_INTEGER };
}

/** The on-disk encoding. The slot is sized for the largest ring, with one node per token. */
export const ringFormat: StateFormat<StoredRing> = {
  slotBytes: 512 * 1024,
  encode: ({ ring, promised, accepted, votesFrom, formerCluster }) =>
    encodeText(
      JSON.stringify({
        ring: ring && formatRing(ring),
        promised: promised && formatVersion(promised),
        accepted: accepted?.ring && [formatVersion(accepted.ballot), formatRing(accepted.ring)],
        votesFrom,
        formerCluster,
      }),
    ),
  decode: (bytes) => {
    if (bytes.length === 0) return { state: noStoredRing };
    try {
      const { ring, promised, accepted, votesFrom, formerCluster } = JSON.parse(
        decodeText(bytes) ?? '',
      );
      const [ballot, next] = accepted ?? [];
      const vote = accepted && { ballot: parseVersion(ballot), ring: parseRing(next) };
      const isValid =
        (ring === undefined || parseRing(ring)) && (!vote || (vote.ballot && vote.ring));
      if (!isValid) return undefined;
      const stored = {
        ring: ring && parseRing(ring),
        promised: promised && parseVersion(promised),
        ...(typeof formerCluster === 'string' && { formerCluster }),
      };
      return { state: { ...stored, accepted: vote, votesFrom: Number(votesFrom) } };
    } catch {
      return undefined;
    }
  },
};
