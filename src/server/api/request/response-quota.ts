import { responseQuotaBytesMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';

/**
 * All answers that clients have not taken yet, over every protocol, within one budget: otherwise those
 * who ask for much and read nothing would take the memory that the data needs.
 *
 * A large answer needs eight times its size free. So large ones stop long before the budget is used up,
 * and clients with small ones go on as if nothing had happened. (Switches share their buffers between
 * ports in this way: Choudhury and Hahne, "Dynamic queue length thresholds", 1998.)
 */
export interface Client {
  /** Its `address:port`. */
  getPeer(): string;
}

/** Answers up to this size count as small. */
const smallBytesMax = 64 * 1024;
const freeFactor = 8;
/** How long a client may take nothing of an answer. */
const stallMsMax = 30_000;
/** How long if others have no room at all. */
const stallMsMin = 2_000;
const lookEveryMs = 1_000;

/** What a call needs besides its answer until the client has taken it. */
const callBytes = 8 * 1024;

/** The answers of one call. Those that wait are in a ring, the longest first. */
export class Delivery {
  readonly client: Client;
  bytes = 0;
  sinceMs = 0;
  isOver = false;
  before: Delivery = this;
  after: Delivery = this;

  constructor(client: Client) {
    this.client = client;
  }
}

export interface ResponseQuotaOptions {
  readonly bytesMax?: number;
  /** Ends the connections of these clients, by their `address:port`. */
  readonly cutOff: (peers: ReadonlySet<string>) => void;
}

export class ResponseQuota {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #cutOff: ResponseQuotaOptions['cutOff'];
  /** The ring is empty if this one follows itself. */
  readonly #end = new Delivery({ getPeer: () => '' });
  #bytes = 0;
  #refused = 0;
  #look: Timer | undefined;

  constructor(clock: Clock, { bytesMax = responseQuotaBytesMax, cutOff }: ResponseQuotaOptions) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#cutOff = cutOff;
  }

  /** How much waits. */
  get bytes(): number {
    return this.#bytes;
  }

  /** How many calls found no room for their answers. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Asks before an answer is made, so that one without room costs no memory.
   *
   * @throws QuorateError OVERLOADED
   */
  requireCapacity(): void {
    if (this.hasCapacityFor(0)) return;
    this.#makeRoom();
    if (!this.hasCapacityFor(0)) throw this.#noRoom();
  }

  /**
   * Asks once the size of an answer is known. What reads hold until then has a limit of its own.
   *
   * @throws QuorateError OVERLOADED
   */
  requireCapacityFor(bytes: number): void {
    // A write that was done must be told, and that is always short.
    if (bytes > smallBytesMax && !this.hasCapacityFor(bytes)) throw this.#noRoom();
  }

  hasCapacityFor(bytes: number): boolean {
    const freeBytes = this.#bytesMax - this.#bytes;
    return bytes <= smallBytesMax ? freeBytes > 0 : freeBytes >= bytes * freeFactor;
  }

  /** An answer waits from now on. */
  add(delivery: Delivery, bytes: number): void {
    if (delivery.isOver) return;
    const added = delivery.bytes === 0 ? bytes + callBytes : bytes;
    if (delivery.bytes === 0) this.#append(delivery);
    delivery.bytes += added;
    this.#bytes += added;
    this.#lookSoon();
  }

  /** The client has taken some of it. */
  taken(delivery: Delivery, bytes: number): void {
    const left = delivery.bytes - callBytes - bytes;
    this.#remove(delivery);
    if (left > 0) this.add(delivery, left);
  }

  /** The client has taken all, or is gone. */
  close(delivery: Delivery): void {
    this.#remove(delivery);
    delivery.isOver = true;
  }

  #noRoom(): QuorateError {
    this.#refused++;
    return QuorateError.overloaded({}, noRoomSentence);
  }

  #remove(delivery: Delivery): void {
    this.#bytes -= delivery.bytes;
    delivery.bytes = 0;
    delivery.before.after = delivery.after;
    delivery.after.before = delivery.before;
    delivery.before = delivery;
    delivery.after = delivery;
  }

  #append(delivery: Delivery): void {
    const last = this.#end.before;
    delivery.sinceMs = this.#clock.monotonicMs();
    delivery.before = last;
    delivery.after = this.#end;
    last.after = delivery;
    this.#end.before = delivery;
  }

  #lookSoon(): void {
    this.#look ??= this.#clock.schedule(lookEveryMs, () => {
      this.#look = undefined;
      this.#cutOffAfter(stallMsMax);
      if (this.#end.after !== this.#end) this.#lookSoon();
    });
  }

  /** Gives up the call that has waited for the longest. */
  #makeRoom(): void {
    const { after: oldest } = this.#end;
    if (this.#clock.monotonicMs() - oldest.sinceMs < stallMsMin) return;
    this.close(oldest);
    this.#cutOff(new Set([oldest.client.getPeer()]));
  }

  #cutOffAfter(stallMs: number): void {
    const peers = new Set<string>();
    const untilMs = this.#clock.monotonicMs() - stallMs;
    for (let each = this.#end.after; each !== this.#end && each.sinceMs <= untilMs; ) {
      peers.add(each.client.getPeer());
      // Release the quota now: a connection that is already gone reports no further close.
      this.close(each);
      each = this.#end.after;
    }
    if (peers.size > 0) this.#cutOff(peers);
  }
}

const noRoomSentence =
  'Answers that clients have not read yet take up all the room for them: try again, or another node';
