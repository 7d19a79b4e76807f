import { bytesToMapKey } from '../../../base/bytes.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { clockToMs, type Version } from '../../../model/version.ts';
import type { ReplicaClient } from '../../protocol/ports.ts';
import type { OperationContext } from '../plan/context.ts';

/**
 * Asks the first live replica of a key for a turn before a conditional write, if writes of that key through
 * other nodes were met lately. While nobody else writes the key, this costs nothing.
 *
 * Safety never depends on it. A replica that is gone or slow is not waited for longer than half of the time
 * that the write has.
 */
export class AdvisoryLeases {
  readonly #context: OperationContext;
  /** By key until when it counts as written through several nodes. */
  readonly #contended = new RecentMap<number>(contendedMax);
  /** The turns that this node has, by key. */
  readonly #held = new Map<string, HeldLease>();

  constructor(context: OperationContext) {
    this.#context = context;
  }

  /** Records a ballot that preempted a write. Only a recent one indicates contention. */
  noteOther(key: Uint8Array, ballot: Version): void {
    const { clock } = this.#context;
    if (clockToMs(ballot.clock) < clock.realtimeMs() - contendedMs) return;
    this.#contended.set(bytesToMapKey(key), clock.monotonicMs() + contendedMs);
  }

  /** Whether writes through other nodes were in the way lately. */
  isContended(key: Uint8Array): boolean {
    return this.#context.clock.monotonicMs() < (this.#contended.get(bytesToMapKey(key)) ?? 0);
  }

  /** @param onTurn called once, perhaps before this returns, with what to call when the write has ended. */
  take(key: Uint8Array, deadlineMs: number, onTurn: (end: () => void) => void): void {
    const { clock, replicas, ring } = this.#context;
    const mapKey = bytesToMapKey(key);
    const nowMs = clock.monotonicMs();
    const held = this.#held.get(mapKey);
    if (held !== undefined && nowMs < held.untilMs) {
      held.writes++;
      return onTurn(() => this.#end(mapKey, held));
    }
    if (!this.isContended(key)) return onTurn(() => undefined);
    const list = ring.current.preferenceList(ring.current.partitioner.tokenOf(key));
    const keeper = list.find((node) => replicas.servesReads(node) && replicas.takesWrites(node));
    if (keeper === undefined) return onTurn(() => undefined);
    this.#ask(replicas.clientOf(keeper), key, (nowMs + deadlineMs) / 2, (giveBack) => {
      const taken = { giveBack, untilMs: clock.monotonicMs() + sharedMsMax, writes: 1 };
      this.#held.set(mapKey, taken);
      onTurn(() => this.#end(mapKey, taken));
    });
  }

  /** Calls back when it is this node's turn, or at the latest when its time is over. */
  #ask(
    keeper: ReplicaClient,
    key: Uint8Array,
    untilMs: number,
    onTurn: (giveBack: () => void) => void,
  ): void {
    const { clock, deadlines, random } = this.#context;
    const turn = { key, round: random.uint64() };
    let isWaiting = true;
    const begin = () => {
      if (!isWaiting) return;
      isWaiting = false;
      deadlines.remove(deadline);
      onTurn(() => {
        const request = { operation: 'end-turn', ...turn } as const;
        keeper.send(request, clock.monotonicMs() + endMsMax, () => undefined);
      });
    };
    // This node's own replica knows no deadlines.
    const deadline = deadlines.add({ onDeadline: begin }, untilMs);
    keeper.send({ operation: 'take-turn', ...turn }, untilMs, begin);
  }

  /** A write has ended; the turn too, unless the next one of this node goes on with it. */
  #end(mapKey: string, held: HeldLease): void {
    held.writes--;
    if (held.writes > 0) return;
    if (this.#held.get(mapKey) === held) this.#held.delete(mapKey);
    held.giveBack();
  }
}

interface HeldLease {
  readonly giveBack: () => void;
  readonly untilMs: number;
  /** How many writes have it: two while one hands it on to the next. */
  writes: number;
}

/** How long the writes that wait at one node may hand on a turn. */
const sharedMsMax = 50;
const contendedMax = 4_096;
const contendedMs = 5_000;
const endMsMax = 1_000;
