import { QuorateError } from '../../base/quorate-error.ts';
import { requiredAcks } from '../../model/consistency-level.ts';
import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { laterClock } from '../../model/version.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import { Pause } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds, noThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { RangeStreamer } from '../repair/range-streamer.ts';
import type { Outcomes } from '../storage/records/outcomes.ts';
import type { Promises } from '../storage/records/promises.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { type BootstrapStates, enteredAt } from './bootstrap-states.ts';
import {
  forgetDamage,
  keySlices,
  RangeHandoff,
  removeKeys,
  removeProposals,
} from './range-handoff.ts';

/**
 * Makes this node a replica of the tokens that it enters, in three steps:
 *
 * 1. It **deletes** what it has of them: it may have been a replica once, and missed any number of writes
 *    and deletes since.
 * 2. It learns the **seals** of a majority of the old replicas, below which it must not take what only
 *    a late message brings. Until then everything that is asked of the token waits.
 * 3. It **copies** from all old replicas what they accepted and what they hold, and takes their floors last:
 *    a floor says that nothing is missing. If the operator has given some of them up, a majority is enough:
 *    what only they have is written at ONE, and should they come back, a copy brings it.
 *
 * From step 2 on it answers and stores like any other replica. It says truthfully that it has nothing,
 * and the old replicas make up for that, for no majority is without them. Every source refuses to list
 * anything before it knows that the token is joint. So each write that was completed earlier is in the lists
 * of a majority, and each one that comes later is stored here too.
 */
export interface BootstrapContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly storage: Storage;
  readonly floors: GcThresholdStore;
  readonly promises: Promises;
  readonly outcomes: Outcomes;
  readonly bootstrapStates: BootstrapStates;
  readonly ledger: Pick<RepairBacklog, 'mark'>;
}

/** What it needs of others, which need to know how far it is. */
interface Others {
  readonly replicas: ReplicaDirectory;
  readonly copier: Pick<RangeStreamer, 'copyFrom' | 'copyProposals'>;
}

const retryEveryMs = 500;

export class Bootstrap {
  readonly #context: BootstrapContext;
  readonly #pause: Pause;
  /** The tokens of which nothing can be said yet. */
  #closed = noTokens;
  #opened: Promise<void> = Promise.resolve();
  #open: () => void = () => undefined;
  #isNews = false;
  #others: Others | undefined;
  #running: Promise<void> | undefined;

  constructor(context: BootstrapContext) {
    this.#context = context;
    this.#pause = new Pause(context.clock);
    context.ring.onChange(() => this.#follow());
    this.#follow();
  }

  start(others: Others): void {
    this.#others = others;
    this.#goOn();
  }

  /**
   * Settles when nothing is under way; the next start goes on. What waited for tokens is answered then, so the
   * replica must refuse everything by that time.
   */
  async stop(): Promise<void> {
    this.#pause.end();
    await this.#running;
    this.#closed = noTokens;
    this.#open();
  }

  /** Whether there are tokens that nothing may be asked of yet. */
  get areOpening(): boolean {
    return this.#closed !== noTokens;
  }

  /** Settles when some tokens may be asked for; `undefined` if that is so now. */
  opening(tokens: readonly Token[]): Promise<void> | undefined {
    return tokens.some((token) => this.#closed.has(token)) ? this.#opened : undefined;
  }

  /** Whether this node has everything of a token that was written before it became a replica. */
  isWhole(token: Token): boolean {
    const { node, ring, bootstrapStates } = this.#context;
    const bootstrapState = bootstrapStates.of(token);
    return (
      bootstrapState?.isWhole === true &&
      bootstrapState.enteredAt === enteredAt(ring.current, node, token)
    );
  }

  /** Whether this node has no records of any token. */
  get isEmpty(): boolean {
    return this.#context.bootstrapStates.tokens.length === 0;
  }

  /** The tokens of which this node has everything. */
  whole(): TokenSet {
    const { node, ring } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    return TokenSet.of(held.filter((token) => this.isWhole(token)));
  }

  /** Nothing of what is new here may be asked for in the same turn, so this comes first. */
  #follow(): void {
    const { node, ring, bootstrapStates } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    const isNew = (token: Token) =>
      bootstrapStates.of(token)?.enteredAt !== enteredAt(ring.current, node, token);
    const closed = TokenSet.of(held.filter(isNew));
    this.#open();
    this.#closed = closed.isEmpty ? noTokens : closed;
    if (!closed.isEmpty) {
      this.#opened = new Promise((resolve) => {
        this.#open = resolve;
      });
    }
    this.#isNews = true;
    this.#pause.cut();
    this.#goOn();
  }

  #goOn(): void {
    if (this.#others === undefined || this.#pause.isEnded) return;
    this.#running ??= this.#run(this.#others).finally(() => {
      this.#running = undefined;
      if (this.#isNews) this.#goOn();
    });
  }

  async #run(others: Others): Promise<void> {
    const { logger } = this.#context;
    const leftovers = new RangeHandoff({ ...this.#context, ...others, pause: this.#pause });
    let told = '';
    // One after the other: what is deleted must not be what has just been copied.
    while (!this.#pause.isEnded && (this.#missing().length > 0 || leftovers.exist)) {
      this.#isNews = false;
      try {
        if (this.#closed !== noTokens) await this.#begin(others, this.#closed);
        await this.#copy(others, this.#missing());
        await leftovers.delete();
      } catch (error: unknown) {
        const { message } = QuorateError.from(error);
        if (message !== told) logger.warn('entering tokens is held up', { reason: message });
        told = message;
      }
      if (!this.#isNews) await this.#pause.rest(retryEveryMs);
    }
    this.#isNews = false;
  }

  #missing(): readonly Token[] {
    const { node, ring } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    return held.filter((token) => !this.isWhole(token));
  }

  async #begin(others: Others, tokens: TokenSet): Promise<void> {
    const { floors, node, bootstrapStates } = this.#context;
    const ring = this.#context.ring.current;
    const list = tokens.tokens();
    await this.#clear(TokenSet.of(list.filter((token) => bootstrapStates.of(token) !== undefined)));
    if (this.#pause.isEnded) return;
    const seals = await this.#sealsOf(others, list);
    if (seals === undefined || this.#context.ring.current !== ring) return;
    await floors.begin(list, (token) => seals.of(token));
    await bootstrapStates.set(list, (token) => {
      return { enteredAt: enteredAt(ring, node, token), isWhole: false };
    });
    if (this.#context.ring.current !== ring) return;
    this.#closed = noTokens;
    this.#open();
  }

  /** Deletes all that is here of some tokens. */
  async #clear(tokens: TokenSet): Promise<void> {
    if (tokens.isEmpty) return;
    const { storage } = this.#context;
    const { partitioner } = this.#context.ring.current;
    const isCleared = (key: Uint8Array) => tokens.has(partitioner.tokenOf(key));
    await forgetDamage(storage, isCleared);
    // Whoever asks for these tokens waits for it.
    for await (const { keys } of keySlices({ ...this.#context, pause: this.#pause }, 1)) {
      await removeKeys(storage, keys.filter(isCleared));
    }
    await removeProposals(storage, isCleared);
  }

  /** The greatest seals that a majority of the old replicas has; `undefined` without one. */
  async #sealsOf(
    { replicas }: Others,
    tokens: readonly Token[],
  ): Promise<GcThresholds | undefined> {
    const ring = this.#context.ring.current;
    const sources = this.#sources(tokens);
    const request = { operation: 'read-seals', epoch: ring.epoch } as const;
    const heard = new Set<string>();
    let seals = noThresholds;
    let asked = sources.size;
    // Of two replicas the other may be one that has lost its disk, and waits for what is here. One is enough
    // then: no floor was ever raised before all had sealed it.
    const isKnown = () =>
      tokens.every((token) => {
        const { replicas: old } = ring.placeOf(token);
        return old.length === 2 ? old.some((one) => heard.has(one)) : this.#isEnough(token, heard);
      });
    // A replica that is silent must not hold up those who ask for these tokens.
    await new Promise<void>((resolve) => {
      if (asked === 0) resolve();
      for (const source of sources.keys()) {
        void askReplica({ ...this.#context, replicas }, source, request).then((reply) => {
          asked--;
          if (reply.outcome === 'floors') {
            heard.add(source);
            seals = seals.latest(GcThresholds.fromBytes(reply.floors));
          }
          if (asked === 0 || isKnown()) resolve();
        });
      }
    });
    return isKnown() ? seals : undefined;
  }

  /** Whether a majority of the old replicas of a token is among some nodes, or all others are. */
  #isEnough(token: Token, nodes: ReadonlySet<string>): boolean {
    const { node, ring } = this.#context;
    const { replicas } = ring.current.placeOf(token);
    const others = replicas.filter((other) => other !== node);
    const count = others.filter((other) => nodes.has(other)).length;
    return count >= Math.min(others.length, requiredAcks('QUORUM', replicas.length));
  }

  /** The old replicas, each with the tokens that can be copied from it. */
  #sources(tokens: readonly Token[]): ReadonlyMap<string, readonly Token[]> {
    const { node, ring } = this.#context;
    const sources = new Map<string, Token[]>();
    for (const token of tokens) {
      for (const source of ring.current.placeOf(token).replicas) {
        if (source === node) continue;
        const shared = sources.get(source);
        if (shared === undefined) sources.set(source, [token]);
        else shared.push(token);
      }
    }
    return sources;
  }

  async #copy({ copier, replicas }: Others, tokens: readonly Token[]): Promise<void> {
    const { floors, ledger, logger, node, outcomes, promises, bootstrapStates } = this.#context;
    const ring = this.#context.ring.current;
    if (this.#closed !== noTokens || tokens.length === 0) return;
    const without = ring.change?.without ?? [];
    const copied = new Set<string>();
    let promised = 0n;
    let highest = noThresholds;
    for (const [source, shared] of this.#sources(tokens)) {
      if (without.includes(source)) continue;
      const some = TokenSet.of(shared);
      // Before the records, or what is stored in between would be missed.
      const bound = await copier.copyProposals(source, some, ring.epoch);
      const isCopied = await copier.copyFrom(source, some, { epoch: ring.epoch });
      const asker = { ...this.#context, replicas };
      const reply = await askReplica(asker, source, { operation: 'read-floors' });
      if (bound === undefined || !isCopied || reply.outcome !== 'floors') return;
      promised = laterClock(promised, bound);
      highest = highest.latest(GcThresholds.fromBytes(reply.floors));
      copied.add(source);
    }
    if (!tokens.every((token) => this.#isEnough(token, copied))) return;
    const now = this.#context.ring.current;
    const isSame = (token: Token) =>
      now.placeOf(token).changedAt === ring.placeOf(token).changedAt && now.holds(node, token);
    // Nothing that the others have promised or forgotten may be undone here.
    outcomes.forget(promised);
    await promises.raiseAll(promised);
    const done = tokens.filter(isSame);
    const isLacking = (token: Token) =>
      ring.placeOf(token).replicas.some((source) => without.includes(source));
    await ledger.mark(node, TokenSet.of(done.filter(isLacking)));
    await floors.raise(done, (token) => highest.of(token));
    await bootstrapStates.set(done, (token) => {
      return { enteredAt: enteredAt(ring, node, token), isWhole: true };
    });
    logger.info('has all of the tokens that it enters', { tokens: done.length });
  }
}
