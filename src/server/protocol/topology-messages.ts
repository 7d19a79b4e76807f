import type { Ring } from '../../model/ring.ts';
import type { Version } from '../../model/version.ts';

/** Requests that change the ring or track a bootstrap or decommission. */
export type TopologyRequest =
  | {
      /** Requests the tokens that the replica holds and no longer has to stream. */
      readonly operation: 'read-bootstrapped';
    }
  | {
      /** Requests the closed timestamps, which a bootstrapping replica must also enforce. */
      readonly operation: 'read-closed-timestamps';
    }
  | {
      /** Asks a decommissioning node whether it has handed off all its data. */
      readonly operation: 'handoff-status';
    }
  | RingRequest;

/** The Paxos requests that choose the successor of the ring with the request's epoch. */
export interface RingRequest {
  readonly operation: 'promise-ring' | 'accept-ring';
  readonly vote: RingVote;
}

/** A ballot, and the ring proposed or accepted under it. */
export interface RingVote {
  readonly ballot: Version;
  /** `undefined` in the prepare phase. */
  readonly ring: Ring | undefined;
}

/** Replies to a {@link TopologyRequest}. */
export type TopologyReply =
  | {
      readonly outcome: 'bootstrapped';
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    }
  | {
      readonly outcome: 'ring-promised';
      /** The accepted proposal, which may already be chosen. */
      readonly accepted: RingVote | undefined;
    };
