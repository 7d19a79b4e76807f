import { bytesToMapKey, mapKeyToBytes } from '../../base/bytes.ts';
import type { Ring } from '../../model/ring.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import type { ChangePosition, ChangesReply, WatchPoll } from '../protocol/watch-messages.ts';
import type { Storage } from '../storage/records/storage.ts';
import { isCorruptionError } from './replica-reads.ts';

/**
 * What a replica has stored lately, in the order in which that became durable, from wherever it came. Who
 * watches keys asks what has changed since a position, and the question is held until there is something.
 *
 * It is kept whether or not anybody asks, so that a watch can go on at another node. It is bounded, and a
 * restart loses it: whoever asks with a position that is not in it any more has to compare everything.
 */
export interface RecentChangesContext {
  readonly clock: Clock;
  readonly storage: Pick<Storage, 'isDoubted' | 'newestVersionOf' | 'versionOf'>;
  /** The run of this process: random 64 bits. */
  readonly incarnation: bigint;
}

interface Change {
  readonly mapKey: string;
  readonly version: Version;
}

/** A question that waits for its answer. */
interface Held {
  readonly range: WatchedRange;
  readonly memory: bigint;
  /** Nothing has changed in the range from where it asks up to here. */
  from: number;
  isDue: boolean;
  readonly answer: () => void;
}

/** Text that stands for bytes, in the same order. */
interface WatchedRange {
  readonly start: string;
  readonly end: string | undefined;
}

/** How many changes are remembered, and how many bytes their keys may take. Half of it may be gone. */
const changesMax = 128 * 1024;
const keyBytesMax = 32 * 1024 * 1024;
/** How much one answer tells. */
const toldMax = 1_024;
const toldBytesMax = 256 * 1024;
/** The longest that a question is held. A link has to look past it at all that was asked since. */
const holdMsMax = 5_000;

export class RecentChanges {
  readonly #context: RecentChangesContext;
  #memory: bigint;
  #changes: Change[] = [];
  /** How many changes came before those that are remembered. */
  #forgotten = 0;
  #bytes = 0;
  /** By the start of its range: every key that it asks for begins with that. */
  readonly #held = new Map<string, Set<Held>>();
  /** How many of these starts have a length. */
  readonly #startLengths = new Map<number, number>();
  #due: Held[] = [];

  constructor(context: RecentChangesContext) {
    this.#context = context;
    this.#memory = context.incarnation;
  }

  /** A record is durable. */
  note(key: Uint8Array, version: Version): void {
    const mapKey = bytesToMapKey(key);
    this.#changes.push({ mapKey, version });
    this.#bytes += mapKey.length;
    if (this.#changes.length > changesMax || this.#bytes > keyBytesMax) this.#forgetHalf();
    for (const length of this.#startLengths.keys()) this.#wake(mapKey, mapKey.slice(0, length));
  }

  /** Nobody knows any more what has been stored: all who watch have to compare. */
  forget(): void {
    this.#memory = BigInt.asUintN(64, this.#memory + 1n);
    this.#forgotten = this.#next;
    this.#changes = [];
    this.#bytes = 0;
  }

  /**
   * The ring has changed. A node that enters a token may hold of it what it has never noted, and whoever waits
   * may have to ask others from now on.
   */
  followRing(node: string, ring: Ring, before: Ring): void {
    if (ring.lastMove === before.lastMove) return;
    const sinceWhen = ({ places }: Ring) => places.map(({ enteredAt }) => enteredAt[node]).join();
    if (sinceWhen(ring) !== sinceWhen(before)) this.forget();
    this.answerAll();
  }

  /** Answers all who wait. */
  answerAll(): void {
    for (const { answer } of [...this.#held.values()].flatMap((held) => [...held])) answer();
  }

  /**
   * Answers a question, at once unless it may wait and nothing has changed. Who does not wait has all keys read
   * that have changed, also those whose newest version is shown and will be noted in a moment.
   */
  answer({ key, end, since, isPatient }: WatchPoll): ChangesReply | Promise<ChangesReply> {
    const range = { start: bytesToMapKey(key), end: end && bytesToMapKey(end) };
    const told = this.#changesSince(range, since, isPatient);
    const isAnswer = !told.isComplete || told.hasMore || told.changes.length > 0;
    if (isAnswer || !isPatient) return told;
    return new Promise((resolve) => this.#hold(range, resolve));
  }

  get #next(): number {
    return this.#forgotten + this.#changes.length;
  }

  #remembers({ memory, number }: ChangePosition): boolean {
    return memory === this.#memory && number >= this.#forgotten && number <= this.#next;
  }

  #forgetHalf(): void {
    const forgotten = this.#changes.splice(0, Math.ceil(this.#changes.length / 2));
    this.#forgotten += forgotten.length;
    for (const { mapKey } of forgotten) this.#bytes -= mapKey.length;
  }

  /** @param isHeld whether only versions are named that the replica holds, or all keys that have changed. */
  #changesSince(
    range: WatchedRange,
    since: ChangePosition | undefined,
    isHeld: boolean,
  ): ChangesReply {
    const changes: KeyedVersion[] = [];
    const isComplete = since !== undefined && this.#remembers(since);
    let bytes = 0;
    let number = isComplete ? since.number : this.#next;
    for (; number < this.#next && changes.length < toldMax && bytes < toldBytesMax; number++) {
      const change = this.#changes[number - this.#forgotten];
      if (change === undefined || !isWithin(range, change.mapKey)) continue;
      const key = mapKeyToBytes(change.mapKey);
      if (isHeld && !this.#isHeld(key, change.version)) continue;
      changes.push({ key, version: change.version });
      bytes += key.length;
    }
    const position = { memory: this.#memory, number };
    const hasMore = number < this.#next;
    return { outcome: 'changes', changes, position, isComplete, hasMore };
  }

  /**
   * Whether a version is what the replica holds now. Who asks counts it like the answer to a read; whatever
   * has taken its place comes by itself. So does a damaged record, once it is healed.
   */
  #isHeld(key: Uint8Array, version: Version): boolean {
    const { storage } = this.#context;
    // Readers may have seen something newer; it comes when that is clear.
    if (storage.isDoubted(key)) return false;
    try {
      if (compareVersions(storage.newestVersionOf(key), version) === 0) return true;
      // The newest may be on its way to the disk, and not get there.
      return compareVersions(storage.versionOf(key), version) === 0;
    } catch (error: unknown) {
      if (!isCorruptionError(error)) throw error;
      return false;
    }
  }

  #hold(range: WatchedRange, resolve: (reply: ChangesReply) => void): void {
    const { start } = range;
    const held: Held = {
      range,
      memory: this.#memory,
      from: this.#next,
      isDue: false,
      answer: () => {
        timer.cancel();
        this.#release(held);
        resolve(this.#changesSince(range, { memory: held.memory, number: held.from }, true));
      },
    };
    const timer = this.#context.clock.schedule(holdMsMax, () => {
      if (!held.isDue) held.from = this.#next;
      held.answer();
    });
    const others = this.#held.get(start);
    if (others !== undefined) others.add(held);
    else {
      this.#held.set(start, new Set([held]));
      this.#startLengths.set(start.length, (this.#startLengths.get(start.length) ?? 0) + 1);
    }
  }

  #release(held: Held): void {
    const { start } = held.range;
    const others = this.#held.get(start);
    others?.delete(held);
    if (others?.size !== 0) return;
    this.#held.delete(start);
    const left = (this.#startLengths.get(start.length) ?? 0) - 1;
    if (left > 0) this.#startLengths.set(start.length, left);
    else this.#startLengths.delete(start.length);
  }

  /** Answers those who wait for a key, once this turn of the event loop is over. */
  #wake(mapKey: string, start: string): void {
    for (const held of this.#held.get(start) ?? []) {
      if (held.isDue || !isWithin(held.range, mapKey)) continue;
      held.isDue = true;
      held.from = this.#next - 1;
      this.#due.push(held);
      if (this.#due.length === 1) this.#context.clock.schedule(0, () => this.#answerDue());
    }
  }

  #answerDue(): void {
    const due = this.#due;
    this.#due = [];
    for (const { answer } of due) answer();
  }
}

function isWithin({ start, end }: WatchedRange, mapKey: string): boolean {
  return mapKey >= start && (end === undefined || mapKey < end);
}
