import { bytesToMapKey, keyAfter, mapKeyToBytes } from '../../../base/bytes.ts';
import { compareVersions, type Version } from '../../../model/version.ts';
import { isSucceededBy } from '../../paxos/acceptor.ts';
import { byVersion, type Proposal } from '../../protocol/paxos-messages.ts';
import type { TableChange, Tables } from '../tables/tables.ts';
import { decodeProposal, encodeProposal } from './proposal-row.ts';
import type { ProposalSlice } from './storage.ts';

/**
 * What this replica has accepted of keys and not stored yet: at most one proposal a key, in the table
 * `proposals`. It may be chosen, so it never goes by age, only with the record that takes its place.
 * The table is nearly always empty, and an index in memory spares the look.
 *
 * A proposal counts from the call on, and a removal once it is durable: whoever asks in between is told
 * too much, which does no harm, and never too little.
 *
 * What the disk held at the start is **in doubt**: the former run of the process may have shown it to
 * readers as the record of its key, and ended before it was in the table of records. So is what was copied
 * from other replicas, which may have done the same.
 */
export class Proposals {
  readonly #tables: Tables;
  readonly #kept = new Map<string, Kept>();
  readonly #doubted = new Set<string>();

  constructor(tables: Tables) {
    this.#tables = tables;
    tables.scan('proposals', new Uint8Array(), ({ key, value }) => {
      const mapKey = bytesToMapKey(key);
      this.#kept.set(mapKey, { version: decodeProposal(key, value)?.record.version });
      this.#doubted.add(mapKey);
      return true;
    });
  }

  get count(): number {
    return this.#kept.size;
  }

  /** The keys whose proposals are in doubt. */
  doubtedKeys(): readonly Uint8Array[] {
    return [...this.#doubted].map(mapKeyToBytes);
  }

  isDoubted(key: Uint8Array): boolean {
    return this.#doubted.size > 0 && this.#doubted.has(bytesToMapKey(key));
  }

  /** A proposal comes from another replica. */
  doubt(key: Uint8Array): void {
    const mapKey = bytesToMapKey(key);
    if (this.#kept.has(mapKey)) this.#doubted.add(mapKey);
  }

  /** What became of the proposal of a key is known, and done here. */
  trust(key: Uint8Array): void {
    this.#doubted.delete(bytesToMapKey(key));
  }

  /** The keys whose proposals cannot be read. */
  damagedKeys(): readonly Uint8Array[] {
    return [...this.#kept].flatMap(([mapKey, { version }]) =>
      version === undefined ? [mapKeyToBytes(mapKey)] : [],
    );
  }

  /** The proposal of a key; `damaged` if it cannot be read. */
  of(key: Uint8Array): Proposal | 'damaged' | undefined {
    if (this.#kept.size === 0) return undefined;
    const kept = this.#kept.get(bytesToMapKey(key));
    if (kept === undefined) return undefined;
    if (kept.unflushed !== undefined) return kept.unflushed;
    const bytes = this.#tables.get('proposals', key);
    // A removal is on the disk a little before its promise settles.
    return bytes && (decodeProposal(key, bytes) ?? 'damaged');
  }

  /** The next proposals from a key on, itself included, without damaged ones. */
  list(start: Uint8Array, limit: number): ProposalSlice {
    const keys = this.#tables.keys('proposals', { start, end: undefined }, limit);
    const last = keys.length < limit ? undefined : keys.at(-1);
    const found = keys.flatMap((key) => {
      const proposal = this.of(key);
      return proposal === undefined || proposal === 'damaged' ? [] : { key, ...proposal };
    });
    return { found, next: last && keyAfter(last) };
  }

  /** Keeps a proposal in place of the one before. Settles when it is durable, with other changes. */
  async keep(
    key: Uint8Array,
    proposal: Proposal,
    others: readonly TableChange[] = [],
  ): Promise<void> {
    const mapKey = bytesToMapKey(key);
    const value = encodeProposal(key, proposal);
    const flushed = this.#tables.write([...others, { table: 'proposals', key, value }]);
    const kept: Kept = { version: proposal.record.version, unflushed: proposal, flushed };
    this.#kept.set(mapKey, kept);
    try {
      await flushed;
      kept.unflushed = undefined;
    } catch (error: unknown) {
      // What the disk holds is what was there before.
      if (this.#kept.get(mapKey) === kept) this.#reload(key, mapKey);
      throw error;
    }
  }

  /** Whether a version was accepted here: `true` if that is durable, else what settles when it is. */
  hasAccepted(key: Uint8Array, version: Version): boolean | Promise<void> {
    if (this.#kept.size === 0) return false;
    const kept = this.#kept.get(bytesToMapKey(key));
    if (kept === undefined || compareVersions(kept.version, version) !== 0) return false;
    return kept.unflushed === undefined || (kept.flushed ?? false);
  }

  /** Whether the proposal of a key has to go in the transaction that stores a version. */
  isSettledBy(key: Uint8Array, stored: Version): boolean {
    if (this.#kept.size === 0) return false;
    const kept = this.#kept.get(bytesToMapKey(key));
    return kept?.version !== undefined && compareVersions(stored, kept.version) >= 0;
  }

  /** A removal is durable. A proposal that came after it stays. */
  removed(key: Uint8Array, stored: Version): void {
    const mapKey = bytesToMapKey(key);
    const kept = this.#kept.get(mapKey);
    if (kept === undefined || compareVersions(kept.version, stored) > 0) return;
    this.#kept.delete(mapKey);
    this.#doubted.delete(mapKey);
  }

  /** What has to be written to heal a key, given the proposal of the others; then {@link reload}. */
  healing(key: Uint8Array, others: Proposal | undefined): readonly TableChange[] {
    const own = this.of(key);
    if (own !== 'damaged' && (others === undefined || !isSucceededBy(own, others, byVersion)))
      return [];
    return [{ table: 'proposals', key, value: others && encodeProposal(key, others) }];
  }

  /** Takes what the disk holds of a key, some of which came from other replicas. */
  reload(key: Uint8Array): void {
    this.#reload(key, bytesToMapKey(key));
    this.doubt(key);
  }

  /** Removes the proposal of a key. Settles when that is durable. */
  async remove(key: Uint8Array): Promise<void> {
    const mapKey = bytesToMapKey(key);
    const kept = this.#kept.get(mapKey);
    await this.#tables.write([{ table: 'proposals', key, value: undefined }]);
    if (this.#kept.get(mapKey) === kept) this.#kept.delete(mapKey);
  }

  #reload(key: Uint8Array, mapKey: string): void {
    const bytes = this.#tables.get('proposals', key);
    if (bytes === undefined) this.#kept.delete(mapKey);
    else this.#kept.set(mapKey, { version: decodeProposal(key, bytes)?.record.version });
  }
}

interface Kept {
  /** `undefined` if the row is damaged. */
  readonly version: Version | undefined;
  unflushed?: Proposal | undefined;
  readonly flushed?: Promise<void>;
}
