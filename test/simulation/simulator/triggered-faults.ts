/**
 * Faults that start when a node sends a particular kind of peer message. Races in Paxos need a fault
 * within a few milliseconds of a rare message, which faults at random times almost never achieve.
 */
import { madeAt } from '../../../src/model/versioned-value.ts';
import type { RequestFrame, ResponseFrame } from '../../../src/server/peers/codecs/frames.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../src/server/protocol/replica-messages.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import type { Fault, FaultKind, Faults } from './faults.ts';
import type { Profile } from './profile.ts';

const messageKinds = [
  'prepare',
  'prepare with attempt',
  'accept',
  'decisive accept',
  'accept of an earlier proposal',
  'store',
  'replicate',
  'promise with proposal',
  'preempted',
  'refused',
  'acknowledgement',
] as const;

/** A crash or pause may follow its message late enough for an fsync to complete. */
const delayMsMax = 30;

type MessageKind = (typeof messageKinds)[number];

/** A fault that waits for a message. The message determines its time and its nodes. */
export interface Trigger extends Pick<Fault, 'kind' | 'durationMs' | 'detail'> {
  readonly message: MessageKind;
  /** The number of calls after which the trigger is armed. */
  readonly afterCalls: number;
  /** Whether the fault hits the receiver, or the link back from it, instead of the sender. */
  readonly isReversed: boolean;
}

/** Plans triggers in bursts, because most races need several overlapping faults. */
export function planTriggers(
  random: SeededRandom,
  { faults, faultKinds, faultMsMax }: Pick<Profile, 'faults' | 'faultKinds' | 'faultMsMax'>,
  calls: number,
): Trigger[] {
  const bursts = Array.from({ length: Math.ceil(faults / 4) }, () => random.below(calls));
  // A seed concentrates on a few kinds of message, and always on proposals that change hands.
  const messages = Array.from({ length: 3 }, () => random.pick(messageKinds)).concat(
    'accept of an earlier proposal',
  );
  return Array.from({ length: faults }, () => {
    const kind: FaultKind = random.pick(faultKinds);
    return {
      kind,
      message: random.pick(messages),
      afterCalls: random.pick(bursts) + random.below(5),
      isReversed: random.fraction() < 0.5,
      // Log-uniform, from about one round up to the maximum.
      durationMs: Math.round(10 * (faultMsMax / 10) ** random.fraction()),
      detail: random.fraction(),
    };
  });
}

/** Fires each trigger at most once. The kind `slow` holds the frames of one link, or all frames of one sender. */
export class TriggeredFaults {
  /** One per trigger. A trigger that never fired has no nodes. */
  readonly fired: Fault[];
  readonly #cluster: SimulatedCluster;
  readonly #faults: Faults;
  #startMs = 0;
  /** By index. */
  readonly #waiting: Map<number, Trigger>;
  readonly #stalledUntilMs = new Map<string, number>();
  #calls = 0;

  /** @param kept the indices of the triggers to use; all by default. */
  constructor(
    cluster: SimulatedCluster,
    faults: Faults,
    triggers: readonly Trigger[],
    kept?: readonly number[],
  ) {
    this.#cluster = cluster;
    this.#faults = faults;
    this.#waiting = new Map(
      [...triggers.entries()].filter(([index]) => kept?.includes(index) ?? true),
    );
    this.fired = triggers.map((trigger) => ({ ...trigger, atMs: 0, node: '', other: '' }));
  }

  start(): void {
    this.#startMs = this.#cluster.time.nowMs;
    this.#cluster.network.onSend = (from, to, frame) => this.#onSend(from, to, frame);
  }

  noteCall(): void {
    this.#calls++;
  }

  /** For how much longer a link is stalled. */
  stallMs(from: string, to: string): number {
    return Math.max(0, (this.#stalledUntilMs.get(`${from}>${to}`) ?? 0) - this.#cluster.time.nowMs);
  }

  /** Discards the remaining triggers. @returns the time until the last fault has ended. */
  stop(): number {
    this.#waiting.clear();
    const endsMs = this.fired.map(
      ({ atMs, durationMs }) => this.#startMs + atMs + delayMsMax + durationMs,
    );
    return Math.max(0, ...endsMs.map((endMs) => endMs - this.#cluster.time.nowMs));
  }

  #onSend(from: string, to: string, frame: RequestFrame | ResponseFrame): void {
    const kinds = kindsIn(frame);
    for (const [index, trigger] of this.#waiting) {
      if (trigger.afterCalls > this.#calls || !kinds.includes(trigger.message)) continue;
      this.#waiting.delete(index);
      const { nowMs } = this.#cluster.time;
      const [node, other] = trigger.isReversed ? [to, from] : [from, to];
      const fault = { ...trigger, node, other, atMs: nowMs - this.#startMs };
      this.fired[index] = fault;
      if (fault.kind === 'slow') this.#stall(fault);
      else this.#faults.schedule([{ ...fault, atMs: delayMsMax * fault.detail ** 2 }]);
      return;
    }
  }

  #stall({ node, other, durationMs, detail }: Fault): void {
    const { names, time } = this.#cluster;
    for (const to of detail < 0.5 ? [other] : names) {
      if (durationMs > this.stallMs(node, to))
        this.#stalledUntilMs.set(`${node}>${to}`, time.nowMs + durationMs);
    }
  }
}

function kindsIn(frame: RequestFrame | ResponseFrame): readonly (MessageKind | undefined)[] {
  if (frame.kind === 'requests') return frame.requests.map(({ request }) => requestKind(request));
  return frame.kind === 'replies' ? frame.replies.map(({ reply }) => replyKind(reply)) : [];
}

function requestKind(request: ReplicaRequest): MessageKind | undefined {
  const { operation } = request;
  if (operation === 'prepare') return request.attempt ? 'prepare with attempt' : operation;
  if (operation === 'accept') {
    // A new proposal is made after its ballot.
    if (madeAt(request.proposal) < request.ballot.clock) return 'accept of an earlier proposal';
    return request.isDecisive ? 'decisive accept' : operation;
  }
  return operation === 'store' || operation === 'replicate' ? operation : undefined;
}

function replyKind(reply: ReplicaReply): MessageKind | undefined {
  const { outcome } = reply;
  if (outcome === 'prepared') return reply.proposal && 'promise with proposal';
  if (outcome === 'ok') return 'acknowledgement';
  return outcome === 'preempted' || outcome === 'refused' ? outcome : undefined;
}
