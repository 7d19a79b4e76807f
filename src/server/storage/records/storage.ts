import type { KeyRange } from '../../../model/key-range.ts';
import type { Version } from '../../../model/version.ts';
import type { KeyedRecord, VersionedValue } from '../../../model/versioned-value.ts';
import type { KeyedVersion } from '../../protocol/data-messages.ts';
import type { KeyedProposal, Proposal } from '../../protocol/paxos-messages.ts';
import type { RangeSlice } from '../tables/tables.ts';

/**
 * One node's records, in key order. Narrow on purpose: replication, healing and promises are
 * decided above.
 *
 * Reads are synchronous and see only what is durable. `applyBatch` compares and stores as one step
 * per record, and its promise settles after the flush; once it has settled a get sees the batch. A
 * record that was accepted here before is on the disk already, and waits for no other flush.
 *
 * A record whose bytes do not match their checksum is **damaged**. It is neither served nor counted
 * as absent: until {@link heal} has stored the newest record of all other replicas over it, `get`
 * and `versionOf` throw, even if a newer record was stored there meanwhile, because what was
 * acknowledged before may have been newer still. The same goes for a key whose proposal is damaged.
 */
export interface Storage {
  /**
   * The record of a key, or `undefined` if the key was never written. The caller owns its bytes.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  get(key: Uint8Array): VersionedValue | undefined;
  /**
   * Like {@link get} without a copy of the value: valid until the next call of any method.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  view(key: Uint8Array): VersionedValue | undefined;
  /**
   * The version of a key's record, without its value.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  versionOf(key: Uint8Array): Version | undefined;
  /**
   * Like {@link versionOf}, but cheaper for a key that is being written: the version may not be
   * durable yet. Use it to choose a greater one, never as proof of what is held.
   */
  newestVersionOf(key: Uint8Array): Version | undefined;
  /**
   * An upper bound on the clocks of all versions ever stored here or being stored; 0 if there are
   * none. After a restart it may be half a second too high. `undefined` if unknown, as while a key
   * is damaged.
   */
  newestClock(): bigint | undefined;
  /**
   * Stores each record unless the key holds the same or a newer version; a version never goes down.
   * The whole batch becomes durable with one flush. When this settles, what a key already held is
   * durable too.
   *
   * @returns for each record in order, the version that its key now holds.
   * @throws StorageError if any of it is not durable.
   */
  applyBatch(records: readonly KeyedRecord[]): Promise<readonly Version[]>;
  /**
   * A slice of the records in key order, without those of damaged keys. Long scans are made of
   * many slices. Each record is checked, so a walk over everything is a scrub. Conditional writes may
   * appear here 100 ms late.
   */
  range(slice: RangeSlice): readonly KeyedRecord[];
  /**
   * The first keys of a range, or its last in descending order, with those of damaged records. It does
   * not look at the records: use it to find the few that matter among many.
   */
  keys(range: KeyRange, limit: number, isReverse?: boolean): readonly Uint8Array[];
  /**
   * Visits the records of a range as they are in their table, in key order, until the visitor says false.
   * Nothing is checked or copied, so their bytes are valid only during the visit, in which no other method
   * may be called. It takes a fraction of what reading them does.
   */
  skim(range: KeyRange, visit: (key: Uint8Array, record: Uint8Array) => boolean): void;
  /**
   * Whether {@link skim} does not show all that a range holds: a key is damaged, or its newest record is
   * still on its way to the table.
   */
  isUnsettled(range: KeyRange): boolean;
  /**
   * Visits the records of a range as they are stored (see `record-layout.ts`), forwards or backwards, until
   * the visitor says false. They are checked, and those of damaged keys left out. They are valid during the
   * visit, in which no other method may be called.
   *
   * @param isWanted is asked first, since a look at a key costs far less than a check.
   * @returns the key with which it ended before the range did.
   */
  visit(
    walk: RecordWalk,
    isWanted: (key: Uint8Array) => boolean,
    visit: (key: Uint8Array, record: Uint8Array) => boolean,
  ): Uint8Array | undefined;
  /** How many keys are held, tombstones and damaged ones included. */
  entryCount(): number;
  /** The keys that were found damaged and are not healed yet, in no order. */
  damagedKeys(): readonly Uint8Array[];
  /**
   * Treats keys as damaged: their records here are lost, and another replica that should have them
   * cannot read its own. Settles when that is durable.
   *
   * @throws StorageError when it is not.
   */
  markCorrupt(keys: readonly Uint8Array[]): Promise<void>;
  /** Calls back once for each key that is found damaged, in the same turn of the event loop. */
  onCorruption(listener: (key: Uint8Array) => void): void;
  /**
   * Heals a damaged key with the newest record of ALL other replicas, `undefined` if none has one,
   * and with the proposal among theirs that has the greatest ballot. Newer ones that were stored or
   * accepted meanwhile stay.
   *
   * @throws StorageError if it is not durable; then the key is still damaged.
   */
  heal(
    key: Uint8Array,
    newest: VersionedValue | undefined,
    proposal?: Proposal | undefined,
  ): Promise<void>;
  /**
   * What this replica has accepted as the next record of a key, if that is not stored yet. No read sees
   * it. It goes in the transaction that stores a record of its version or a newer one.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  proposalOf(key: Uint8Array): Proposal | undefined;
  /**
   * Keeps a proposal in place of the one before.
   *
   * @throws StorageError if it is not durable; then the one before is still there.
   */
  propose(key: Uint8Array, proposal: Proposal): Promise<void>;
  /** What settles when a version that is being accepted is durable; `undefined` if none is. */
  accepting(key: Uint8Array, version: Version): Promise<void> | undefined;
  /**
   * Whether a former run of the process may have shown what it had accepted of a key, and did not get
   * to store it. Until {@link trust} the record of the key may be older than what readers have seen.
   */
  isDoubted(key: Uint8Array): boolean;
  /** The keys in doubt, in no order. */
  doubtedKeys(): readonly Uint8Array[];
  /** The proposal of a key was copied from another replica, which may have shown it. */
  doubt(key: Uint8Array): void;
  /** Ends the doubt: what may have been chosen is stored wherever it has to be. */
  trust(key: Uint8Array): void;
  /** Removes a proposal that cannot be chosen any more, unless another has taken its place. */
  dropProposal(key: Uint8Array, proposal: Proposal): Promise<void>;
  /** The next proposals in key order from `start` on, itself included, but for damaged ones. */
  proposals(start: Uint8Array, limit: number): ProposalSlice;
  /** How many keys have a proposal. */
  proposalCount(): number;
  /**
   * Removes the record of each key that holds exactly the given version, as if it had never been
   * there. This is how tombstones go; a client's delete writes one.
   *
   * @throws StorageError when something of it is not durable.
   */
  remove(keyed: readonly KeyedVersion[]): Promise<void>;
  /**
   * Drops the bytes of expired values, of each key that holds exactly the given version. The rest of the
   * record stays.
   *
   * @throws StorageError when something of it is not durable.
   */
  dropValues(keyed: readonly KeyedVersion[]): Promise<void>;
  /** Settles when all that was applied is durable; nothing may be called after it. */
  close(): Promise<void>;
}

/** Where a visit goes. */
export interface RecordWalk {
  readonly range: KeyRange;
  readonly isReverse: boolean;
  /** How many keys it looks at, wanted or not. */
  readonly keysMax: number;
}

/** Some proposals, and the key at which the next slice begins; `undefined` after the last. */
export interface ProposalSlice {
  readonly found: readonly KeyedProposal[];
  readonly next: Uint8Array | undefined;
}
