import { keyAfter } from '../../base/bytes.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { Token } from '../../model/partitioner.ts';
import { TokenSet } from '../../model/token-set.ts';
import { compareVersions } from '../../model/version.ts';
import { type Pause, restAfter } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { RangeComparison } from '../repair/range-comparison.ts';
import { areTokensSettled, isDeparting } from '../ring/ring-change.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { BootstrapStates } from './bootstrap-states.ts';

/**
 * Deletes what this node has of tokens that it no longer holds.
 *
 * It waits until the whole change is over, since an abort would need the records again. Then it compares
 * them with **all** replicas that the tokens have now, and sends each what it lacks: a write of level ONE may
 * be here alone, and a node that was down all the time may have more of them. So nothing rests on the
 * copies that the others have made.
 *
 * What was only accepted goes at once, and to nobody: whatever became of it was decided by others.
 */
export interface RangeHandoffContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly storage: Storage;
  readonly bootstrapStates: BootstrapStates;
  readonly floors: Pick<GcThresholdStore, 'gcThresholdOf'>;
  /** Ends when this is to stop. */
  readonly pause: Pause;
}

const keysAtOnce = 512;
const comparedAtOnce = 256;
/** Nobody waits for the end of it, unless the node leaves. */
const patience = 9;

export class RangeHandoff {
  readonly #context: RangeHandoffContext;

  constructor(context: RangeHandoffContext) {
    this.#context = context;
  }

  get exist(): boolean {
    return this.#tokens().length > 0;
  }

  #tokens(): readonly Token[] {
    const { node, ring, bootstrapStates } = this.#context;
    return bootstrapStates.tokens.filter((token) => !ring.current.holds(node, token));
  }

  /** Deletes them, as far as that is possible now. */
  async delete(): Promise<void> {
    const { logger, node, pause, storage, bootstrapStates } = this.#context;
    const ring = this.#context.ring.current;
    const tokens = this.#tokens();
    if (tokens.length === 0) return;
    const left = TokenSet.of(tokens);
    const isLeft = (key: Uint8Array) => left.has(ring.partitioner.tokenOf(key));
    await removeProposals(storage, isLeft);
    if (!areTokensSettled(ring)) return;
    await forgetDamage(storage, isLeft);
    const comparisons = this.#comparisons(left);
    let deleted = 0;
    const times = isDeparting(ring, node) ? 1 : patience;
    for await (const { keys, range } of keySlices(this.#context, times)) {
      const found = keys.filter(isLeft);
      const isKnown = found.length > 0 && (await this.#areSame(comparisons, range));
      for (let from = 0; from < found.length; from += comparedAtOnce) {
        const some = found.slice(from, from + comparedAtOnce);
        if (!(isKnown || (await this.#haveAll(some))) || this.#context.ring.current !== ring)
          return;
        await removeKeys(storage, some);
        deleted += some.length;
      }
    }
    if (pause.isEnded) return;
    await bootstrapStates.set(tokens, () => undefined);
    logger.info('deleted what others hold now', { tokens: tokens.length, keys: deleted });
  }

  /** With each replica of some tokens, of those that it holds. */
  #comparisons(left: TokenSet): readonly RangeComparison[] {
    const ring = this.#context.ring.current;
    const holders = new Set(left.tokens().flatMap((token) => this.#holdersOf(token)));
    return [...holders].map((source) => {
      const tokens = left.common(ring.tokensHeld(source));
      return new RangeComparison(this.#context, { source, tokens, epoch: ring.epoch });
    });
  }

  /** Who is to have what is here. A node that leaves does not wait for those that are gone for good. */
  #holdersOf(token: Token): readonly string[] {
    const { node, ring } = this.#context;
    const { current } = ring;
    const gone = isDeparting(current, node) ? current.change?.without : undefined;
    return current.holdersOf(token).filter((holder) => !gone?.includes(holder));
  }

  /** Whether all replicas hold exactly what is here of a range: then nobody has to look at its keys. */
  async #areSame(comparisons: readonly RangeComparison[], range: KeyRange): Promise<boolean> {
    return (await Promise.all(comparisons.map((each) => each.holdsSame(range)))).every(Boolean);
  }

  /** Whether every replica of some keys holds what is here, or something newer. */
  async #haveAll(keys: readonly Uint8Array[]): Promise<boolean> {
    const { storage } = this.#context;
    const ring = this.#context.ring.current;
    const byNode = new Map<string, KeyedVersion[]>();
    for (const key of keys) {
      const version = versionOf(storage, key);
      if (version === undefined) continue;
      for (const node of this.#holdersOf(ring.partitioner.tokenOf(key))) {
        const compared = byNode.get(node) ?? [];
        compared.push({ key, version });
        byNode.set(node, compared);
      }
    }
    const areThere = [...byNode].map(([node, compared]) => this.#hasAll(node, compared));
    return (await Promise.all(areThere)).every(Boolean);
  }

  async #hasAll(node: string, compared: readonly KeyedVersion[]): Promise<boolean> {
    const { ring, storage } = this.#context;
    const { epoch } = ring.current;
    const reply = await askReplica(this.#context, node, { operation: 'compare', epoch, compared });
    if (reply.outcome !== 'compared') return false;
    const sent = reply.differences.map(async ({ index, version }) => {
      const { key, version: own } = compared[index] ?? {};
      if (key === undefined || compareVersions(version, own) >= 0) return true;
      const record = storage.get(key);
      if (record === undefined) return true;
      const spread = { operation: 'spread', key, record } as const;
      const answer = await askReplica(this.#context, node, spread);
      // Below the floor of its token it is forgotten, and nobody may hold it any more.
      const isForgotten = answer.outcome === 'refused' && answer.reason === 'below-floor';
      return answer.outcome === 'ok' || isForgotten;
    });
    return (await Promise.all(sent)).every(Boolean);
  }
}

/** The version of a record; `undefined` if it is damaged: there is nothing left to send. */
function versionOf(storage: Pick<Storage, 'versionOf'>, key: Uint8Array) {
  try {
    return storage.versionOf(key);
  } catch {
    return undefined;
  }
}

/**
 * All keys, some at a time, each with the range that they fill. They may be removed meanwhile. It rests after
 * each for some times as long as that took, and ends early if the pause does.
 */
export async function* keySlices(
  { clock, pause, storage }: Pick<RangeHandoffContext, 'clock' | 'pause' | 'storage'>,
  times: number,
): AsyncIterable<{ readonly keys: readonly Uint8Array[]; readonly range: KeyRange }> {
  for (let start: Uint8Array = new Uint8Array(); !pause.isEnded; ) {
    const beganMs = clock.monotonicMs();
    const keys = storage.keys({ start, end: undefined }, keysAtOnce);
    const last = keys.at(-1);
    if (last === undefined) return;
    const end = keyAfter(last);
    yield { keys, range: { start, end } };
    await restAfter(clock, beganMs, times);
    start = end;
  }
}

/**
 * Gives damaged records up. What was stored over one is still there: from now on it can be read, and so be
 * compared and removed.
 */
export async function forgetDamage(
  storage: Pick<Storage, 'damagedKeys' | 'heal'>,
  isGivenUp: (key: Uint8Array) => boolean,
): Promise<void> {
  for (const key of storage.damagedKeys()) if (isGivenUp(key)) await storage.heal(key, undefined);
}

/** Removes records, and those that turn out to be damaged. */
export async function removeKeys(
  storage: Pick<Storage, 'heal' | 'remove' | 'versionOf'>,
  keys: readonly Uint8Array[],
): Promise<void> {
  const whole: KeyedVersion[] = [];
  for (const key of keys) {
    const version = versionOf(storage, key);
    if (version !== undefined) whole.push({ key, version });
    else await storage.heal(key, undefined);
  }
  await storage.remove(whole);
}

/** Removes what was accepted of some keys. */
export async function removeProposals(
  storage: Pick<Storage, 'dropProposal' | 'proposals'>,
  isRemoved: (key: Uint8Array) => boolean,
): Promise<void> {
  for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined; ) {
    const { found, next } = storage.proposals(start, keysAtOnce);
    const removed = found.filter(({ key }) => isRemoved(key));
    await Promise.all(removed.map(({ key, ...proposal }) => storage.dropProposal(key, proposal)));
    start = next;
  }
}
