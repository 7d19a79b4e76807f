/**
 * Tracks, for each replica, the tokens in which it may have missed a write that has no hint. Only
 * streaming the token from all other replicas, starting after the mark, repairs that. Marks live in
 * the state file, which stays writable when the disk is full.
 */
import { allTokens, noTokens, type TokenSet } from '../../model/token-set.ts';
import { clockToMs } from '../../model/version.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { DurableState } from '../storage/state/durable-state.ts';
import type { NodeState } from '../storage/state/node-state.ts';
import { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import type { Tables } from '../storage/tables/tables.ts';

export interface DirtyTokensContext extends NodeContext {
  readonly state: Pick<DurableState<NodeState>, 'latest' | 'update'>;
  readonly tables: Tables;
}

type MarkListener = (target: string, tokens: TokenSet) => void;

export class DirtyTokens {
  readonly #context: DirtyTokensContext;
  readonly #listeners: MarkListener[] = [];
  readonly #dirtySince: StoredTimestamps;
  #lostBacklogs = 0;

  constructor(context: DirtyTokensContext) {
    this.#context = context;
    this.#dirtySince = new StoredTimestamps(context.tables, 'dirty-since');
  }

  /** Since when the target has had dirty tokens, in Unix milliseconds. */
  sinceMs(target: string): number | undefined {
    return this.#dirtySince.of(target);
  }

  /** How often {@link markLostBacklog} was called. */
  get lostBacklogs(): number {
    return this.#lostBacklogs;
  }

  of(target: string): TokenSet {
    return this.#context.state.latest.dirty.get(target) ?? noTokens;
  }

  /** Marks tokens as dirty immediately, and resolves when the marks are durable. */
  mark(target: string, tokens: TokenSet): Promise<void> {
    if (tokens.isEmpty) return Promise.resolve();
    const marked = this.#change(target, (dirty) => dirty.union(tokens));
    for (const listener of this.#listeners) listener(target, tokens);
    return marked;
  }

  /** Marks the targets dirty in each of `tokens` that they replicate, because their hints may be lost. */
  async markLostBacklog(targets: readonly string[], tokens = allTokens): Promise<void> {
    const ring = this.#context.ring.current;
    this.#lostBacklogs++;
    await Promise.all(targets.map((node) => this.mark(node, ring.tokensHeld(node).common(tokens))));
  }

  /** Clears marks after a repair, or when the target no longer replicates the tokens. */
  unmark(target: string, tokens: TokenSet): void {
    // If the write fails, the mark returns after a restart and costs only a redundant repair.
    void this.#change(target, (dirty) => dirty.without(tokens));
  }

  /** Calls the listener on every mark, even if the tokens are already dirty. */
  onMark(listener: MarkListener): void {
    this.#listeners.push(listener);
  }

  /**
   * After a crash, marks every token that had writes in flight as dirty on all its replicas. The
   * process may have died between acknowledging a write and storing its hint. This node is
   * included, because two other replicas may have acknowledged a write that it never flushed.
   */
  async markUncleanStop(): Promise<void> {
    const { state } = this.#context;
    const ring = this.#context.ring.current;
    const { ceiling, isClean, writing } = state.latest;
    if (isClean || writing.isEmpty) return;
    const nowMs = this.#context.clock.realtimeMs();
    // The ceiling is a persisted bound just above the last version that this node issued, so it estimates
    // when the previous run ended. It is 0 in the snapshot of a node that never coordinated a write.
    const endedMs = ceiling === 0n ? nowMs : Math.min(clockToMs(ceiling), nowMs);
    for (const node of ring.nodes) {
      if (ring.tokensHeld(node).common(writing).isEmpty) continue;
      this.#dirtySince.set(node, this.#dirtySince.of(node) ?? endedMs);
    }
    await this.markLostBacklog(ring.nodes, writing);
    // Prevent the next run from marking the same tokens again.
    await state.update((found) => ({ ...found, writing: noTokens }));
  }

  #change(target: string, change: (dirty: TokenSet) => TokenSet): Promise<void> {
    const changed = this.#context.state.update((state) => {
      const before = state.dirty.get(target) ?? noTokens;
      const after = change(before);
      if (after === before) return state;
      return { ...state, dirty: new Map(state.dirty).set(target, after) };
    });
    const sinceMs = this.#dirtySince.of(target) ?? this.#context.clock.realtimeMs();
    this.#dirtySince.set(target, this.of(target).isEmpty ? undefined : sinceMs);
    return changed;
  }
}
