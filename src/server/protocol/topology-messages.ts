import type { Ring } from '../../model/ring.ts';
import type { Version } from '../../model/version.ts';

/** Requests that change the ring or track a bootstrap or decommission. */
export type TopologyRequest =
  | {
      /** Asks for the tokens of which the replica holds everything. */
      readonly operation: 'read-arrivals';
    }
  | {
      /** Asks for the clocks below which the replica takes nothing new: who enters a token keeps to them. */
      readonly operation: 'read-seals';
    }
  | {
      /** Asks a node that leaves the ring whether others have all that it had. */
      readonly operation: 'hand-over';
    }
  | RingRequest;

/**
 * The steps in which nodes decide on the ring after the present one; see `agreement`. The present one is
 * that of the request's epoch.
 */
export interface RingRequest {
  readonly operation: 'promise-ring' | 'accept-ring';
  readonly vote: RingVote;
}

/** A ballot, and the ring that is to be accepted under it, or was. */
export interface RingVote {
  readonly ballot: Version;
  /** `undefined` while promises are asked for. */
  readonly ring: Ring | undefined;
}

/** Replies to a {@link TopologyRequest}. */
export type TopologyReply =
  | {
      readonly outcome: 'arrived';
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    }
  | {
      readonly outcome: 'ring-promised';
      /** What may have been decided already. */
      readonly accepted: RingVote | undefined;
    };
