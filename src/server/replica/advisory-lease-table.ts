import { bytesToMapKey } from '../../base/bytes.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import type { AdvisoryLeaseRequest } from '../protocol/paxos-messages.ts';
import { type ReplicaReply, refused } from '../protocol/replica-messages.ts';

/**
 * Gives turns to nodes that write the same key under conditions, in the order in which they ask. Together
 * they would outvote each other, and some would run out of time.
 *
 * A turn is a courtesy: whoever gets none goes on without. So it may be lost with its holder, and ends after
 * a second.
 */
export class AdvisoryLeaseTable {
  readonly #clock: Clock;
  /** By key those who want to write it; the first has the turn. */
  readonly #lines = new Map<string, Turn[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  answer({ operation, key, round }: AdvisoryLeaseRequest): ReplicaReply | Promise<ReplicaReply> {
    return operation === 'take-turn' ? this.#take(key, round) : this.#end(key, round);
  }

  /** Settles when it is the turn of whoever asks. */
  #take(key: Uint8Array, round: bigint): Promise<ReplicaReply> {
    const mapKey = bytesToMapKey(key);
    const line = this.#lines.get(mapKey) ?? [];
    this.#lines.set(mapKey, line);
    return new Promise((resolve) => {
      line.push({ round, tell: resolve, timer: undefined });
      if (line.length === 1) this.#begin(key, line);
    });
  }

  /** Ends a turn, or the wait for it. */
  #end(key: Uint8Array, round: bigint): ReplicaReply {
    const mapKey = bytesToMapKey(key);
    const line = this.#lines.get(mapKey) ?? [];
    const at = line.findIndex((turn) => turn.round === round);
    const [ended] = at === -1 ? [] : line.splice(at, 1);
    ended?.timer?.cancel();
    ended?.tell(refused('not-now'));
    if (line.length === 0) this.#lines.delete(mapKey);
    else if (at === 0) this.#begin(key, line);
    return this.#done();
  }

  #begin(key: Uint8Array, [first]: readonly Turn[]): void {
    if (first === undefined) return;
    first.timer = this.#clock.schedule(turnMsMax, () => this.#end(key, first.round));
    first.tell(this.#done());
  }

  #done(): ReplicaReply {
    const clockMs = this.#clock.realtimeMs();
    return { outcome: 'ok', version: undefined, record: undefined, clockMs };
  }
}

interface Turn {
  readonly round: bigint;
  readonly tell: (reply: ReplicaReply) => void;
  timer: Timer | undefined;
}

const turnMsMax = 1_000;
