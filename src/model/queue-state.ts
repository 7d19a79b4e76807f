/** The stored form of a lock's wait queue. */

/** Forms the key of a lock's wait queue. As a suffix, it is covered by any role that grants the lock. */
export const waitersSuffix = '#quorate-waiters';

/** Bounds the stored queue. A client's further waiters get tickets as earlier ones leave. */
export const ticketsPerClientMax = 64;

/** One waiter's place in the queue of a lock. */
export interface Ticket {
  readonly client: string;
  readonly number: number;
  /** Lets a retry of the call take over the ticket. */
  readonly waiterId?: string;
  /** The node that serves the waiter, if it uses LockService. */
  readonly node?: string;
}

/** The stored queue. Its property names are shared with clients of other releases. */
export interface QueueState {
  readonly tickets: readonly Ticket[];
  /** How long the lock has been seen free without the first ticket's owner taking it. */
  readonly stalledMs: number;
}

/** Whether a JSON value is a queue. Unknown properties are allowed. */
export function isQueueState(value: unknown): value is QueueState {
  const { tickets, stalledMs }: Partial<QueueState> = Object(value);
  const isTicket = (ticket: Partial<Ticket> | null): boolean =>
    typeof ticket?.client === 'string' && typeof ticket.number === 'number';
  return typeof stalledMs === 'number' && Array.isArray(tickets) && tickets.every(isTicket);
}
