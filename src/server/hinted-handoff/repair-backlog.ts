import type { TokenSet } from '../../model/token-set.ts';
import type { ReplicaBacklog } from '../protocol/heartbeat-stats.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { DirtyTokens, type DirtyTokensContext } from './dirty-tokens.ts';
import { HintStore, type HintStoreContext } from './hint-store.ts';

/**
 * The writes that replicas, this node included, may have missed: hints for known writes, and dirty
 * tokens where the writes are unknown. Local data that is known to be lost is tracked separately, by
 * CorruptionRegistry and Rebuild.
 */
export class RepairBacklog {
  readonly dirty: DirtyTokens;
  readonly hints: HintStore;
  readonly #context: NodeContext;

  constructor(context: DirtyTokensContext & HintStoreContext) {
    this.#context = context;
    this.dirty = new DirtyTokens(context);
    this.hints = new HintStore(context, this.dirty);
  }

  /** Summarizes what a target may be missing; `undefined` if this node knows of nothing. */
  backlogOf(target: string): ReplicaBacklog | undefined {
    const oldestHintMs = this.hints.oldestHintMs(target);
    const dirtyTokens = this.dirty.of(target).tokens().length;
    if (oldestHintMs === undefined && dirtyTokens === 0) return undefined;
    const nowMs = this.#context.clock.realtimeMs();
    const dirtySinceMs = dirtyTokens === 0 ? nowMs : (this.dirty.sinceMs(target) ?? nowMs);
    const sinceMs = Math.min(dirtySinceMs, oldestHintMs ?? nowMs);
    return { node: target, count: this.hints.hintCount(target), dirtyTokens, sinceMs };
  }

  /** Whether the tokens are dirty on none of the targets, which have no hint older than `clock`. */
  isClear(tokens: TokenSet, clock: bigint, targets: readonly string[]): boolean {
    return targets.every(
      (target) =>
        this.dirty.of(target).common(tokens).isEmpty && this.hints.isClear(target, tokens, clock),
    );
  }
}
