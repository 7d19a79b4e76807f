import { QuorateError } from '../base/quorate-error.ts';
import { reached } from '../base/rare-paths.ts';
import {
  isQueueState,
  type QueueState,
  type Ticket,
  ticketsPerClientMax,
  waitersSuffix,
} from '../model/queue-state.ts';
import type { ConditionalOutcome, RecipeContext, StoredEntry } from './context.ts';

/** A local caller of `lock`. The queue assigns its ticket. */
export interface TicketOwner {
  ticket?: Ticket | undefined;
  /** Becomes the ticket if it is found stored, after an uncertain write or a retry of the call. */
  proposed?: Ticket | undefined;
  /** Lets a retry of the call take over its ticket, even through another client or node. */
  waiterId?: string | undefined;
}

const ttlMs = 15_000;
const renewAfterMs = 4_000;
/** How long a free lock is reserved for the first waiter. */
const graceMs = 1_500;
/** Added to the grace period for each position, so that the first live waiter skips the dead. */
const staggerMs = 100;
const staggerMsMax = 1_000;
/** After this many, waiters evidently time out before they can take their turns. */
const abandonedTurnsMax = 3;
const writeAttemptsMax = 4;
const empty: QueueState = { tickets: [], stalledMs: 0 };

/**
 * One client's view of the waiters of a lock: a list of numbered tickets in one key, changed by CAS.
 *
 * The queue only decides who tries next. Mutual exclusion rests on the lock's own key, so clients
 * that ignore the queue are still excluded, and a queue that is lost or unavailable costs only
 * fairness. Waiters send no heartbeats: those that leave a free lock unclaimed are skipped, and a
 * skipped waiter that is alive reinserts its ticket under the same number.
 *
 * A **client** here is one instance of this class, with a random ID. It belongs to a LockContender in a
 * TypeScript client or in a node. The tickets of other clients are **foreign**.
 */
export class LockQueue {
  readonly #context: RecipeContext;
  readonly #key: string;
  readonly #client: string;
  #state = empty;
  /** `undefined` if the key was absent. */
  #version: string | undefined;
  /** The version of the view, even if the key was absent. Versions sort as text. */
  #newestVersion = '';
  #changedAtMs = 0;
  /** How often the first ticket has left while the lock did not change. */
  #abandonedTurns = 0;
  /** Clients whose tickets the next write removes. */
  readonly #skipped = new Set<string>();
  /** Whether tickets of this client may be stored, or gone, without the view showing it. */
  #isUncertain = false;

  constructor(context: RecipeContext, lockKey: string) {
    this.#context = context;
    this.#key = lockKey + waitersSuffix;
    this.#client = context.random.uint64().toString(36);
  }

  /** Refreshes the view. After a failure the previous view stays in use. */
  async read(mayBeStale: boolean): Promise<void> {
    if (mayBeStale && this.readLocally()) return;
    const entry = await this.#context.keys.getEntry(this.#key).catch(() => undefined);
    if (entry !== undefined) this.#adopt(entry);
  }

  /** Refreshes the view from the local replica. @returns false if there is none, or if it lags. */
  readLocally(): boolean {
    const entry = this.#context.keys.guessEntry?.(this.#key);
    if (entry === undefined || entry.version < this.#newestVersion) return false;
    this.#adopt(entry);
    return true;
  }

  /** How much longer a free lock is reserved for earlier waiters; 0 if `owner` may take it. */
  reservedMs(owner: TicketOwner): number {
    const { length } = this.ticketsBefore(owner);
    if (length === 0 || this.#abandonedTurns >= abandonedTurnsMax) return 0;
    return Math.max(
      0,
      graceMs + Math.min(length * staggerMs, staggerMsMax) - this.#state.stalledMs,
    );
  }

  /** The tickets of other clients that may claim the lock before `owner`. */
  ticketsBefore(owner: TicketOwner): readonly Ticket[] {
    return this.#storedBefore(owner).filter((ticket) => !this.#isOrphaned(ticket));
  }

  #storedBefore(owner: TicketOwner): readonly Ticket[] {
    const ticket = this.#foreignTicketOf(owner) === undefined ? owner.ticket : undefined;
    return this.#foreignTickets.filter(
      (other) => ticket === undefined || compareTickets(other, ticket) < 0,
    );
  }

  /**
   * Whether a foreign ticket names a failed node, or an earlier contender of this node. It stays
   * stored while the lock is held, so that a retry of its call can take it over.
   */
  #isOrphaned({ node }: Ticket): boolean {
    const { isResponsive, process } = this.#context;
    if (node === undefined || isResponsive === undefined) return false;
    return node === process || !isResponsive(node);
  }

  /** Records that the lock was taken, renewed or released. */
  noteProgress(): void {
    this.#abandonedTurns = 0;
  }

  /**
   * Adds to the **stall**: how long the lock has stayed free while the same ticket was first. The stall
   * uses up the grace period. Each write stores it with the queue, so that the waits of short-lived
   * clients add up.
   */
  addStall(ms: number): void {
    this.#state = { ...this.#state, stalledMs: this.#state.stalledMs + Math.ceil(ms) };
  }

  /** Drops the clients that were ahead of a waiter that has taken the lock. */
  skipTo(owner: TicketOwner): void {
    for (const ticket of this.#storedBefore(owner)) {
      if (this.#isOrphaned(ticket)) reached('lock: ticket of a failed node is skipped');
      this.#skipped.add(ticket.client);
    }
  }

  /**
   * Stores the tickets of this client's waiters and renews the key's TTL, if either is needed. Sets
   * `ticket` on each waiter whose ticket is stored, and removes this client's other tickets.
   *
   * @returns false if the caller should try again soon. After a permanent error it returns true, and the
   * waiters compete without tickets.
   */
  async publish(waiters: Iterable<TicketOwner>): Promise<boolean> {
    const owners = (): readonly TicketOwner[] => {
      // A retry needs its ticket however many local waiters arrived before it.
      const ids = new Set(this.#state.tickets.flatMap(({ waiterId }) => waiterId ?? []));
      return [...waiters].filter(
        ({ waiterId = '' }, index) => index < ticketsPerClientMax || ids.has(waiterId),
      );
    };
    this.#isUncertain ||= owners().some(({ ticket, proposed }) => proposed && !ticket);
    try {
      for (let attempt = 0; attempt < writeAttemptsMax; attempt++) {
        if (await this.#publishOnce(owners())) return true;
      }
      return false;
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      this.#isUncertain ||= error.mayHaveApplied;
      // For example, a lock name that leaves no space for the suffix gets no queue.
      return !error.retryable;
    }
  }

  get #foreignTickets(): readonly Ticket[] {
    return this.#state.tickets.filter(
      ({ client }) => client !== this.#client && !this.#skipped.has(client),
    );
  }

  /** The ticket of another client that carries the owner's ID. */
  #foreignTicketOf({ waiterId }: TicketOwner): Ticket | undefined {
    if (waiterId === undefined) return undefined;
    return this.#state.tickets.find(
      (ticket) => ticket.waiterId === waiterId && ticket.client !== this.#client,
    );
  }

  /** The ticket to store for an owner: its own, that of the call that it retries, or a new one. */
  #ticketFor(owner: TicketOwner, nextNumber: () => number): Ticket {
    if (owner.ticket !== undefined && this.#foreignTicketOf(owner) !== undefined) {
      // A later call has taken the ticket. If both kept it, two callers could share a place forever.
      owner.ticket = undefined;
      owner.proposed = undefined;
      owner.waiterId = undefined;
    }
    const { proposed } = owner;
    const known = owner.ticket ?? this.#state.tickets.find((each) => isSameTicket(each, proposed));
    if (known !== undefined) return known;
    const { waiterId } = owner;
    const retried = this.#foreignTicketOf(owner);
    if (retried !== undefined) reached('lock: retry takes over a ticket');
    const { isResponsive, process: node } = this.#context;
    return {
      client: this.#client,
      number: retried?.number ?? nextNumber(),
      ...(waiterId !== undefined && { waiterId }),
      ...(isResponsive !== undefined && { node }),
    };
  }

  async #publishOnce(owners: readonly TicketOwner[]): Promise<boolean> {
    if (this.#isUncertain) this.#adopt(await this.#context.keys.getEntry(this.#key));
    // A write from an outdated view would fail. Without a queue or waiters, there is nothing to write.
    else if (this.#version !== undefined || owners.length > 0) this.readLocally();
    this.#isUncertain = false;
    const stored = this.#state.tickets;
    let last = Math.max(
      stored.at(-1)?.number ?? 0,
      ...owners.map(({ ticket }) => ticket?.number ?? 0),
    );
    const own = owners.map((owner) => {
      const ticket = this.#ticketFor(owner, () => ++last);
      owner.proposed = ticket;
      return ticket;
    });
    const ownIds = new Set(own.flatMap(({ waiterId }) => waiterId ?? []));
    const foreign = this.#foreignTickets.filter(({ waiterId = '' }) => !ownIds.has(waiterId));
    const tickets = [...foreign, ...own].sort(compareTickets);
    const isSame =
      tickets.length === stored.length &&
      tickets.every((ticket, index) => isSameTicket(ticket, stored[index]));
    const ageMs = this.#context.clock.monotonicMs() - this.#changedAtMs;
    if (!isSame || (own.length > 0 && ageMs >= renewAfterMs)) {
      const value =
        tickets.length === 0 ? undefined : { tickets, stalledMs: this.#stallOf(tickets) };
      const outcome = await this.#write(value);
      this.#adopt(outcome.applied ? { value, version: outcome.version } : outcome.current);
      if (!outcome.applied) return false;
    }
    assignTickets(owners, own);
    this.#skipped.clear();
    return true;
  }

  #write(value: QueueState | undefined): Promise<ConditionalOutcome> {
    const { keys } = this.#context;
    const ifVersion = this.#version;
    if (ifVersion === undefined) return keys.put(this.#key, value, { ifAbsent: true, ttlMs });
    if (value === undefined) return keys.delete(this.#key, { ifVersion });
    return keys.put(this.#key, value, { ifVersion, ttlMs });
  }

  #adopt({ value, version }: StoredEntry): void {
    const { tickets, stalledMs } = isQueueState(value) ? value : empty;
    const [first] = this.#state.tickets;
    if (first && !tickets.some((ticket) => ticket.number === first.number)) this.#abandonedTurns++;
    this.#state = { tickets, stalledMs: Math.max(stalledMs, this.#stallOf(tickets)) };
    if (version !== this.#version) this.#changedAtMs = this.#context.clock.monotonicMs();
    this.#version = value === undefined ? undefined : version;
    this.#newestVersion = version;
  }

  /** The stall seen so far counts only while the same ticket is first. */
  #stallOf([first]: readonly Ticket[]): number {
    return isSameTicket(first, this.#state.tickets[0]) ? this.#state.stalledMs : 0;
  }
}

function assignTickets(owners: readonly TicketOwner[], stored: readonly Ticket[]): void {
  for (const [index, owner] of owners.entries()) {
    // During the write, a retry may have inherited an earlier ticket.
    if (owner.proposed === stored[index]) owner.ticket = stored[index];
  }
}

function compareTickets(left: Ticket, right: Ticket): number {
  return left.number - right.number || (left.client < right.client ? -1 : 1);
}

function isSameTicket(left: Ticket | undefined, right: Ticket | undefined): boolean {
  return left?.client === right?.client && left?.number === right?.number;
}
