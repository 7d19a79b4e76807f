import { QuorateError } from '../../base/quorate-error.ts';
import { requiredAcks } from '../../model/consistency-level.ts';
import type { Token } from '../../model/partitioner.ts';
import type { Ring, RingKeeper } from '../../model/ring.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { sleep } from '../../runtime/clock.ts';
import { Pause } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { areTokensSettled, endChange, moveOn, nextEpoch } from '../ring/ring-change.ts';
import { RingProposer } from './ring-proposer.ts';

/**
 * Carries out what an operator has decided on. The change is part of the ring, so every node knows it, and
 * the operator's command is needed no more.
 *
 * The first node that can be reached looks twice a second what there is to do: once those that enter the joint
 * tokens have copied them, these are settled and the next ones become joint, in one epoch. Where that takes
 * long the others look as well, one after the other, for the first may be unable to vote. Two at once do no
 * harm.
 *
 * A node that lost its disk has no vote on the next ring, since it may have had one. Once a majority had lost
 * theirs, one after the other, no ring could ever be decided again. So such a node has the others decide on
 * the same ring once more, and votes on the one after that.
 */
export interface RingChangesContext extends NodeContext {
  readonly ring: RingKeeper & { readonly hasVote: boolean; readonly isUncertain: boolean };
  readonly replicas: ReplicaDirectory;
}

const lookEveryMs = 500;
/** How much longer each further node waits for a step. */
const turnMs = 10_000;
const jointMax = 32;
const decideMsMax = 10_000;
const restMsMax = 200;

export class RingChanges {
  readonly #context: RingChangesContext;
  readonly #proposer: RingProposer;
  readonly #pause: Pause;
  #running: Promise<void> | undefined;
  #changedAtMs = 0;

  constructor(context: RingChangesContext) {
    this.#context = context;
    this.#proposer = new RingProposer(context);
    this.#pause = new Pause(context.clock);
    context.ring.onChange(() => {
      this.#changedAtMs = context.clock.monotonicMs();
      this.#follow();
    });
  }

  start(): void {
    this.#follow();
  }

  /** Settles when nothing is under way; other nodes go on. */
  async stop(): Promise<void> {
    this.#pause.end();
    await this.#running;
  }

  /**
   * Has the ring follow a wish. If another ring is decided first, the wish is asked again what it makes of that.
   *
   * @param wish gives the next ring; `undefined` if the current one is as wanted. What it throws ends this.
   * @throws QuorateError NOT_ENOUGH_REPLICAS if no majority of the nodes decides in time.
   */
  async decide(wish: (ring: Ring) => Ring | undefined): Promise<void> {
    const { clock, random, ring } = this.#context;
    const untilMs = clock.monotonicMs() + decideMsMax;
    for (;;) {
      const next = wish(ring.current);
      if (next === undefined || (await this.#proposer.propose(next))) return;
      if (clock.monotonicMs() >= untilMs || this.#pause.isEnded) break;
      const restMs = 1 + random.fraction() * restMsMax;
      await sleep(clock, restMs);
    }
    const sentence =
      'no majority of the nodes has agreed: it may still happen, see `quorate ring status`';
    throw new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: true }, sentence);
  }

  get #isNeeded(): boolean {
    const { ring } = this.#context;
    return !this.#pause.isEnded && (ring.current.change !== undefined || !ring.hasVote);
  }

  #follow(): void {
    if (!this.#isNeeded) return;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
      this.#follow();
    });
  }

  async #run(): Promise<void> {
    const { logger, ring } = this.#context;
    while (this.#isNeeded) {
      await this.#pause.rest(lookEveryMs);
      const { current } = ring;
      if (this.#isToRepeat(current)) await this.#proposer.propose(nextEpoch(current, {}));
      if (current.change === undefined || this.#pause.isEnded || !this.#isItsTurn()) continue;
      const copied = await this.#copied(current);
      const next = (await this.#isEnding(current))
        ? endChange(current)
        : moveOn(current, jointMax, (token) => copied.has(token));
      if (next === undefined || ring.current !== current) continue;
      if (await this.#proposer.propose(next)) {
        logger.info('the ring has changed', {
          epoch: next.epoch,
          joint: next.jointTokens.tokens().length,
          isOver: next.change === undefined,
        });
      }
    }
  }

  /** Whether this node needs another epoch to get its vote, and enough others have theirs. */
  #isToRepeat({ owners }: Ring): boolean {
    const { node, replicas, ring } = this.#context;
    if (ring.hasVote || ring.isUncertain || this.#pause.isEnded) return false;
    const voters = [...new Set(owners)];
    const able = voters.filter((voter) => voter !== node && replicas.servesReads(voter));
    return able.length >= requiredAcks('QUORUM', voters.length);
  }

  #isItsTurn(): boolean {
    const { clock, node, replicas, ring } = this.#context;
    const able = [...new Set(ring.current.owners)].filter((owner) => replicas.servesReads(owner));
    const place = able.indexOf(node);
    return place >= 0 && clock.monotonicMs() >= this.#changedAtMs + place * turnMs;
  }

  /** Whether all tokens are where they stay, and nobody needs the node any more that leaves. */
  async #isEnding(ring: Ring): Promise<boolean> {
    const { leaver, without = [] } = ring.change ?? {};
    if (leaver === undefined || !areTokensSettled(ring)) return false;
    if (without.includes(leaver)) return true;
    const request = { operation: 'hand-over', epoch: ring.epoch } as const;
    const reply = await askReplica(this.#context, leaver, request);
    return reply.outcome === 'copying' && reply.isDone;
  }

  /** The joint tokens, once everyone who enters any of them has all of it. */
  async #copied(ring: Ring): Promise<TokenSet> {
    const joint = ring.jointTokens.tokens();
    const entering = new Map<string, Token[]>();
    for (const token of joint) {
      const { replicas, next = [] } = ring.placeOf(token);
      for (const node of next) {
        if (replicas.includes(node)) continue;
        entering.set(node, [...(entering.get(node) ?? []), token]);
      }
    }
    const request = { operation: 'read-arrivals', epoch: ring.epoch } as const;
    const areThere = await Promise.all(
      [...entering].map(async ([node, tokens]) => {
        const reply = await askReplica(this.#context, node, request);
        if (reply.outcome !== 'arrived') return false;
        const whole = TokenSet.fromBytes(reply.tokens);
        return tokens.every((token) => whole.has(token));
      }),
    );
    // All at once: a token that changes makes the others begin their copies anew.
    return areThere.every(Boolean) ? ring.jointTokens : noTokens;
  }
}
