import type { Deadline } from '../../../runtime/deadlines.ts';
import {
  isOverdue,
  type ReplicaReply,
  type ReplicaRequest,
} from '../../protocol/replica-messages.ts';
import type { Operation, OperationContext } from '../plan/context.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';

/**
 * The replicas that vote about one conditional write, and its time. There is one question at a time: when the
 * next begins, answers to the last do not count any more, nor does its alarm.
 */
export class AcceptorGroup implements Operation {
  #nodes: readonly string[];
  readonly #context: OperationContext;
  readonly #deadlineMs: number;
  readonly #onOverdue: () => void;
  #question = 0;
  #isEnded = false;
  #deadline: Deadline<Operation> | undefined;
  #onWake: (() => void) | undefined;

  /** @param onOverdue called when the deadline has passed, unless it has ended before. */
  constructor(
    context: OperationContext,
    plan: ReplicaPlan,
    deadlineMs: number,
    onOverdue: () => void,
  ) {
    this.#context = context;
    this.#nodes = acceptorsOf(plan);
    this.#deadlineMs = deadlineMs;
    this.#onOverdue = onOverdue;
  }

  get nodes(): readonly string[] {
    return this.#nodes;
  }

  /** Asks those of another plan from the next question on. */
  follow(plan: ReplicaPlan): void {
    this.#nodes = acceptorsOf(plan);
  }

  /** How much time is left. */
  get leftMs(): number {
    return this.#deadlineMs - this.#context.clock.monotonicMs();
  }

  /** Begins a question. @returns what tells whether it is still the present one. */
  begin(): () => boolean {
    this.#question++;
    this.wakeIn(Number.POSITIVE_INFINITY, undefined);
    return this.#present();
  }

  #present(): () => boolean {
    const question = this.#question;
    return () => !this.#isEnded && question === this.#question;
  }

  /**
   * Asks some of them the present question, and decides once that is done and after each answer that comes later.
   *
   * @param onLate gets what is answered when another question has begun.
   */
  ask(
    nodes: readonly string[],
    requestTo: (node: string) => ReplicaRequest,
    onReply: (node: string, reply: ReplicaReply) => void,
    decide: () => void,
    onLate?: (node: string, reply: ReplicaReply) => void,
  ): void {
    const isOpen = this.#present();
    // This node's own replica may answer while the others are still being asked.
    let isAsking = true;
    for (const node of nodes) {
      const client = this.#context.replicas.clientOf(node);
      client.send(requestTo(node), this.#deadlineMs, (reply) => {
        if (this.#isEnded) return;
        if (!isOpen()) return onLate?.(node, reply);
        if (isOverdue(reply)) return this.onDeadline();
        onReply(node, reply);
        if (!isAsking && isOpen()) decide();
      });
    }
    isAsking = false;
    if (isOpen()) decide();
  }

  /** Calls back later, unless another question begins before. */
  wakeIn(delayMs: number, onWake: (() => void) | undefined): void {
    const { clock, deadlines } = this.#context;
    deadlines.remove(this.#deadline);
    this.#onWake = onWake;
    const atMs = Math.min(clock.monotonicMs() + delayMs, this.#deadlineMs);
    this.#deadline = deadlines.add(this, atMs);
  }

  onDeadline(): void {
    if (this.#isEnded) return;
    if (this.leftMs <= 0) this.#onOverdue();
    else this.#onWake?.();
  }

  /** Nothing is asked any more, and nobody is called back. */
  end(): void {
    this.#isEnded = true;
    this.#context.deadlines.remove(this.#deadline);
  }
}

/** The replicas that can promise and accept: they answer reads and take writes. */
export function acceptorsOf({ readable, writable }: ReplicaPlan): readonly string[] {
  return readable.filter((node) => writable.includes(node));
}
