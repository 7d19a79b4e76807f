import { bytesToMapKey, mapKeyToBytes } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { isWithin, type KeyRange } from '../../../model/key-range.ts';
import { compareVersions, type Version } from '../../../model/version.ts';
import {
  dropped,
  type KeyedRecord,
  madeAt,
  recordBytes,
  type VersionedValue,
} from '../../../model/versioned-value.ts';
import type { KeyedVersion } from '../../protocol/data-messages.ts';
import type { Proposal } from '../../protocol/paxos-messages.ts';
import type { Entry, RangeSlice, TableChange, Tables } from '../tables/tables.ts';
import {
  enterFlight,
  type InFlight,
  type KnownKey,
  KnownKeys,
  type StoringChange,
} from './known-keys.ts';
import { NewestClock } from './newest-clock.ts';
import { Proposals } from './proposals.ts';
import { decodeRecord, decodeVersion, encodeRecord, isIntact } from './record-format.ts';
import type { ProposalSlice, RecordWalk, Storage } from './storage.ts';
import { visitRecords } from './visit-records.ts';

/**
 * Records in tables.
 *
 * A store compares with the newest version, durable or in flight, within the call, so two stores of
 * one key that share a flush cannot lower it. Records in flight are used for nothing else: a read
 * that showed one, or an "already newer" that named it before its flush, would promise what a power
 * cut can take back.
 *
 * Recently used versions are remembered, for stores and for choosing a greater one; what a read
 * returns is always read and checked.
 *
 * A record that this replica has accepted before is on the disk already, as a proposal. So nobody waits
 * for its store: it is shown from memory until it has moved to its table, behind the answer. If the
 * process ends before that, its key is in doubt at the next start.
 *
 * A damaged key stays damaged until it is healed, across restarts too: either its record still
 * shows it, or a mark in the table `damaged`, written together with the store that covered the
 * record.
 */
export class DurableStorage implements Storage {
  readonly #tables: Tables;
  readonly #known = new KnownKeys(knownKeysMax);
  readonly #damaged = new Set<string>();
  readonly #newestClock: NewestClock;
  readonly #proposals: Proposals;
  /** Records that are shown already, and are on the disk only as proposals. */
  readonly #moving = new Map<string, VersionedValue>();
  readonly #damageListeners: ((key: Uint8Array) => void)[] = [];
  #flushes = 0;
  #onIdle: (() => void) | undefined;

  /** @param tables stay open when the storage is closed: whoever opened them closes them. */
  constructor(tables: Tables) {
    this.#tables = tables;
    this.#newestClock = new NewestClock(tables);
    this.#proposals = new Proposals(tables);
    tables.scan('damaged', new Uint8Array(), ({ key }) => {
      this.#damaged.add(bytesToMapKey(key));
      return true;
    });
    for (const key of this.#proposals.damagedKeys()) this.#damaged.add(bytesToMapKey(key));
    tables.onState((state) => {
      if (state === 'open') this.#moveAll();
    });
  }

  get(key: Uint8Array): VersionedValue | undefined {
    const record = this.view(key);
    return record && copyValue(record);
  }

  view(key: Uint8Array): VersionedValue | undefined {
    this.#checkIntact(key);
    const moving = this.#movingOf(key);
    if (moving !== undefined) return moving;
    const bytes = this.#tables.view('data', key);
    if (bytes === undefined) return undefined;
    return decodeRecord(key, bytes) ?? this.#throwDamaged(key);
  }

  versionOf(key: Uint8Array): Version | undefined {
    this.#checkIntact(key);
    const moving = this.#movingOf(key);
    if (moving !== undefined) return moving.version;
    const bytes = this.#tables.view('data', key);
    if (bytes === undefined) return undefined;
    return decodeVersion(key, bytes) ?? this.#throwDamaged(key);
  }

  newestVersionOf(key: Uint8Array): Version | undefined {
    this.#checkIntact(key);
    const known = this.#known.of(bytesToMapKey(key));
    const version = known.flight?.version ?? known.durable;
    if (version === undefined) known.durable = this.versionOf(key);
    return version ?? known.durable;
  }

  newestClock(): bigint | undefined {
    // The newest version of a damaged key may have been lost with a former disk.
    return this.#damaged.size === 0 ? this.#newestClock.clock : undefined;
  }

  async applyBatch(records: readonly KeyedRecord[]): Promise<readonly Version[]> {
    const changes: TableChange[] = [];
    const own: InFlight[] = [];
    const others = new Set<Promise<void>>();
    const held: Version[] = [];
    let isBlocked = false;
    try {
      for (const { key, record } of records) {
        const known = this.#known.of(bytesToMapKey(key));
        const current = known.flight?.version ?? this.#versionToPass(key, known, record.version);
        if (current !== undefined && compareVersions(current, record.version) >= 0) {
          held.push(current);
        } else {
          held.push(record.version);
          this.#add(key, record, known, changes, own);
        }
        const flight = this.#isMoving(key, known.flight?.version) ? undefined : known.flight;
        if (flight?.flushed !== undefined) others.add(flight.flushed);
        isBlocked ||= flight?.waiting !== undefined;
      }
    } catch (error: unknown) {
      // The disk could not be read, so nothing that was entered is written.
      this.#newestClock.forgetMark();
      this.#leave(own);
      throw error;
    }
    // What moves behind an answer begins now if somebody waits for it.
    if (changes.length > 0 || isBlocked) others.add(this.#write(changes, own));
    const [first] = others;
    await (others.size === 1 ? first : Promise.all(others));
    return held;
  }

  range(slice: RangeSlice): readonly KeyedRecord[] {
    const found: KeyedRecord[] = [];
    const damaged: Uint8Array[] = [];
    let bytes = 0;
    if (slice.limit <= 0) return found;
    this.#tables.scan('data', slice.start, ({ key, value }: Entry) => {
      const record = decodeRecord(key, value);
      if (record === undefined) damaged.push(key);
      else if (!this.#isCorrupt(key)) {
        found.push({ key, record });
        bytes += recordBytes(key, record);
      }
      return found.length < slice.limit && bytes <= slice.bytesMax;
    });
    for (const key of damaged) this.#foundDamaged(key);
    return found;
  }

  keys(range: KeyRange, limit: number, isReverse = false): readonly Uint8Array[] {
    const found: Uint8Array[] = [];
    if (limit <= 0) return found;
    visitRecords(this.#tables, this.#moving, range, isReverse, (key) => found.push(key) < limit);
    return found;
  }

  skim(range: KeyRange, visit: (key: Uint8Array, record: Uint8Array) => boolean): void {
    this.#tables.visit('data', range, false, visit);
  }

  isUnsettled(range: KeyRange): boolean {
    if (this.#damaged.size === 0 && this.#moving.size === 0) return false;
    const isHere = (mapKey: string) => isWithin(mapKeyToBytes(mapKey), range);
    return [...this.#damaged].some(isHere) || [...this.#moving.keys()].some(isHere);
  }

  visit(
    { range, isReverse, keysMax }: RecordWalk,
    isWanted: (key: Uint8Array) => boolean,
    visit: (key: Uint8Array, record: Uint8Array) => boolean,
  ): Uint8Array | undefined {
    const damaged: Uint8Array[] = [];
    let [keysLeft, last]: [number, Uint8Array | undefined] = [keysMax, undefined];
    const look = (key: Uint8Array, record: Uint8Array) => {
      let isEnough = --keysLeft <= 0;
      if (isWanted(key) && !this.#isCorrupt(key)) {
        if (!isIntact(key, record)) damaged.push(key);
        else if (!visit(key, record)) isEnough = true;
      }
      if (isEnough) last = key;
      return !isEnough;
    };
    visitRecords(this.#tables, this.#moving, range, isReverse, look);
    for (const key of damaged) this.#foundDamaged(key);
    return last;
  }

  entryCount(): number {
    return this.#tables.count('data');
  }

  damagedKeys(): readonly Uint8Array[] {
    return [...this.#damaged].map(mapKeyToBytes);
  }

  async markCorrupt(keys: readonly Uint8Array[]): Promise<void> {
    await this.#write(keys.map(damageMark), []);
    for (const key of keys) this.#foundDamaged(key);
  }

  onCorruption(listener: (key: Uint8Array) => void): void {
    this.#damageListeners.push(listener);
  }

  async heal(
    key: Uint8Array,
    newest: VersionedValue | undefined,
    proposal?: Proposal,
  ): Promise<void> {
    const mapKey = bytesToMapKey(key);
    let known = this.#known.of(mapKey);
    // A store in flight may yet fail, so this is judged only by what is durable.
    while (known.flight !== undefined) {
      await known.flight.flushed?.catch(() => undefined);
      known = this.#known.of(mapKey);
    }
    const bytes = this.#tables.view('data', key);
    const held = bytes && decodeVersion(key, bytes);
    const changes: TableChange[] = [];
    const own: InFlight[] = [];
    if (newest !== undefined && compareVersions(held, newest.version) < 0) {
      this.#enter(key, newest, known, changes, own);
    } else if (bytes !== undefined && held === undefined) {
      changes.push({ table: 'data', key, value: undefined });
    }
    changes.push(...this.#proposals.healing(key, proposal));
    await this.#write(changes, own);
    this.#proposals.reload(key);
    this.#damaged.delete(mapKey);
    // Last, since a store that came meanwhile has marked the key again.
    await this.#write([{ table: 'damaged', key, value: undefined }], []);
  }

  proposalOf(key: Uint8Array): Proposal | undefined {
    this.#checkIntact(key);
    const proposal = this.#proposals.of(key);
    if (proposal === 'damaged') return this.#throwDamaged(key);
    const isStored = proposal && this.#isMoving(key, proposal.record.version);
    return isStored ? undefined : proposal;
  }

  async propose(key: Uint8Array, proposal: Proposal): Promise<void> {
    // Once it is chosen it may be shown before it is stored.
    const mark = this.#newestClock.cover(madeAt(proposal.record));
    try {
      await this.#proposals.keep(key, proposal, mark && [mark]);
    } catch (error: unknown) {
      this.#newestClock.forgetMark();
      throw error;
    }
  }

  accepting(key: Uint8Array, version: Version): Promise<void> | undefined {
    const accepted = this.#proposals.hasAccepted(key, version);
    return typeof accepted === 'boolean' ? undefined : accepted;
  }

  isDoubted(key: Uint8Array): boolean {
    return this.#proposals.isDoubted(key);
  }

  doubtedKeys(): readonly Uint8Array[] {
    return this.#proposals.doubtedKeys();
  }

  doubt(key: Uint8Array): void {
    this.#proposals.doubt(key);
  }

  trust(key: Uint8Array): void {
    this.#proposals.trust(key);
  }

  async dropProposal(key: Uint8Array, { ballot }: Proposal): Promise<void> {
    const kept = this.#proposals.of(key);
    const isSame = kept !== 'damaged' && compareVersions(kept?.ballot, ballot) === 0;
    if (kept !== undefined && isSame) await this.#proposals.remove(key);
  }

  proposals(start: Uint8Array, limit: number): ProposalSlice {
    return this.#proposals.list(start, limit);
  }

  proposalCount(): number {
    return this.#proposals.count;
  }

  remove(keyed: readonly KeyedVersion[]): Promise<void> {
    return this.#replace(keyed, () => undefined);
  }

  dropValues(keyed: readonly KeyedVersion[]): Promise<void> {
    return this.#replace(keyed, (key) => {
      const record = this.get(key);
      return record && encodeRecord(key, dropped(record));
    });
  }

  /** Gives records other bytes, or none, without another version. */
  async #replace(
    keyed: readonly KeyedVersion[],
    bytesOf: (key: Uint8Array) => Uint8Array | undefined,
  ): Promise<void> {
    const own: InFlight[] = [];
    const changes: TableChange[] = [];
    for (const { key, version } of keyed) {
      const mapKey = bytesToMapKey(key);
      const known = this.#known.of(mapKey);
      if (known.flight !== undefined || this.#damaged.has(mapKey)) continue;
      if (compareVersions(this.#durableVersion(key), version) !== 0) continue;
      changes.push({ table: 'data', key, value: bytesOf(key) });
      own.push(enterFlight(known, version, undefined));
    }
    if (changes.length > 0) await this.#write(changes, own);
  }

  close(): Promise<void> {
    if (this.#flushes === 0) return Promise.resolve();
    if (this.#moving.size > 0) this.#write([], []).catch(() => undefined);
    return new Promise((resolve) => {
      this.#onIdle = resolve;
    });
  }

  /** Adds a newer record, which may be on the disk already as a proposal. */
  #add(
    key: Uint8Array,
    record: VersionedValue,
    known: KnownKey,
    changes: TableChange[],
    own: InFlight[],
  ): void {
    const isCorrupt = this.#isCorrupt(key);
    if (isCorrupt) changes.push(damageMark(key));
    const isAccepted = this.#proposals.hasAccepted(key, record.version) === true;
    if (isAccepted && !isCorrupt) this.#move(key, record, known);
    else this.#enter(key, record, known, changes, own);
  }

  /** Shows an accepted record from now on, and stores it behind the answer. */
  #move(key: Uint8Array, record: VersionedValue, known: KnownKey): void {
    const changes: TableChange[] = [];
    const own: InFlight[] = [];
    this.#moving.set(bytesToMapKey(key), record);
    this.#enter(key, record, known, changes, own);
    // A full disk lets it move later, and after any other failure the process ends.
    this.#write(changes, own, true).catch(() => undefined);
  }

  #moveAll(): void {
    for (const [mapKey, record] of this.#moving) {
      const known = this.#known.of(mapKey);
      if (known.flight === undefined) this.#move(mapKeyToBytes(mapKey), record, known);
    }
  }

  #isMoving(key: Uint8Array, version: Version | undefined): boolean {
    const moving = this.#movingOf(key);
    return moving !== undefined && compareVersions(moving.version, version) === 0;
  }

  #movingOf(key: Uint8Array): VersionedValue | undefined {
    return this.#moving.size === 0 ? undefined : this.#moving.get(bytesToMapKey(key));
  }

  /** Adds a newer record. Stores of one key that wait for the same transaction become one. */
  #enter(
    key: Uint8Array,
    record: VersionedValue,
    known: KnownKey,
    changes: TableChange[],
    own: InFlight[],
  ): void {
    const mark = this.#newestClock.cover(madeAt(record));
    if (mark !== undefined) changes.push(mark);
    const value = encodeRecord(key, record);
    if (known.flight?.waiting === undefined) {
      const stored: StoringChange = { table: 'data', key, value };
      changes.push(stored);
      own.push(enterFlight(known, record.version, stored));
    } else {
      known.flight.waiting.value = value;
      known.flight.version = record.version;
    }
    if (this.#proposals.isSettledBy(key, record.version)) {
      changes.push({ table: 'proposals', key, value: undefined });
      if (known.flight !== undefined) known.flight.settles = key;
    }
  }

  /** Writes; the records are in flight until that is durable or has failed. */
  #write(
    changes: readonly TableChange[],
    own: readonly InFlight[],
    isPatient = false,
  ): Promise<void> {
    this.#flushes++;
    const onBegin = () => {
      for (const entered of own) entered.waiting = undefined;
    };
    const flushed = this.#tables.write(changes, onBegin, isPatient).then(
      () => this.#land(own, true),
      (error: unknown) => {
        this.#land(own, false);
        throw error;
      },
    );
    for (const entered of own) entered.flushed = flushed;
    return flushed;
  }

  #land(own: readonly InFlight[], isDurable: boolean): void {
    if (isDurable) {
      for (const { known, version, isRemoval, settles } of own) {
        known.durable = isRemoval ? undefined : version;
        if (settles !== undefined) this.#settled(settles, version);
      }
    } else this.#newestClock.forgetMark();
    this.#leave(own);
    this.#flushes--;
    if (this.#flushes === 0) this.#onIdle?.();
  }

  /** A record is in its table that takes the place of what was accepted. */
  #settled(key: Uint8Array, version: Version): void {
    this.#proposals.removed(key, version);
    const moving = this.#movingOf(key);
    if (compareVersions(moving?.version, version) <= 0) this.#moving.delete(bytesToMapKey(key));
  }

  #leave(own: readonly InFlight[]): void {
    for (const entered of own) {
      if (entered.known.flight === entered) entered.known.flight = undefined;
    }
  }

  /** The version on disk; a record found damaged counts as none, and is remembered. */
  #durableVersion(key: Uint8Array): Version | undefined {
    const bytes = this.#tables.view('data', key);
    if (bytes === undefined) return undefined;
    const version = decodeVersion(key, bytes);
    if (version === undefined) this.#foundDamaged(key);
    return version;
  }

  /**
   * The version that a new one must exceed. If the remembered version is older, that is enough; if
   * not, the disk is asked, because the record may have been damaged since.
   */
  #versionToPass(key: Uint8Array, known: KnownKey, made: Version): Version | undefined {
    if (known.durable === undefined || compareVersions(known.durable, made) >= 0) {
      known.durable = this.#durableVersion(key);
    }
    return known.durable;
  }

  #isCorrupt(key: Uint8Array): boolean {
    return this.#damaged.size > 0 && this.#damaged.has(bytesToMapKey(key));
  }

  #checkIntact(key: Uint8Array): void {
    if (this.#isCorrupt(key)) throw new QuorateError('RECORD_DAMAGED');
  }

  #throwDamaged(key: Uint8Array): never {
    this.#foundDamaged(key);
    throw new QuorateError('RECORD_DAMAGED');
  }

  #foundDamaged(key: Uint8Array): void {
    const mapKey = bytesToMapKey(key);
    const known = this.#known.find(mapKey);
    if (known !== undefined) known.durable = undefined;
    if (this.#damaged.has(mapKey)) return;
    this.#damaged.add(mapKey);
    // Listeners get a copy: the caller may reuse the key.
    for (const listener of this.#damageListeners) listener(mapKeyToBytes(mapKey));
  }
}

/** With keys of 20 bytes two generations take about 10 MiB. */
const knownKeysMax = 32 * 1024;

/** The record with a copy of its value, which was part of a buffer that is used again. */
function copyValue(record: VersionedValue): VersionedValue {
  const { value } = record;
  return value === undefined
    ? record
    : { ...record, value: { ...value, bytes: Buffer.from(value.bytes) } };
}

function damageMark(key: Uint8Array): TableChange {
  return { table: 'damaged', key, value: new Uint8Array(0) };
}
