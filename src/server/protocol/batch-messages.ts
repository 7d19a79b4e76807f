import type { Version } from '../../model/version.ts';
import type { KeyedRecord } from '../../model/versioned-value.ts';

/** The `prepare`, `accept` and `replicate` requests for many keys at once; see `BatchWriter`. */
export type BatchRequest =
  | {
      /** Promises the ballot for each key that has neither a record nor a proposal. */
      readonly operation: 'prepare-batch';
      readonly ballot: Version;
      readonly keys: readonly Uint8Array[];
    }
  | {
      readonly operation: 'accept-batch';
      readonly ballot: Version;
      readonly records: readonly KeyedRecord[];
    }
  | {
      /** Succeeds for a key if the replica then holds the record or a newer one. */
      readonly operation: 'replicate-batch';
      readonly records: readonly KeyedRecord[];
    };

export interface BatchReply {
  readonly outcome: 'batch';
  /** 1 for each key that succeeded, in request order. A 0 does not prove that nothing was stored. */
  readonly succeeded: Uint8Array;
  /** Only after a prepare: the encoded GC thresholds, which are the versions of the absent keys. */
  readonly thresholds?: Uint8Array | undefined;
}

/** The keys of a batch, in order. */
export function keysOf(request: BatchRequest): readonly Uint8Array[] {
  return 'keys' in request ? request.keys : request.records.map(({ key }) => key);
}

/** Whether a peer request is a batch. */
export function isBatch(request: { readonly operation: string }): request is BatchRequest {
  return 'keys' in request || 'records' in request;
}
