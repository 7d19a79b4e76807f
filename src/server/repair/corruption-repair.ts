import { bytesToMapKey, compareBytes, formatHex, mapKeyToBytes } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { TokenSet } from '../../model/token-set.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import { isSucceededBy } from '../paxos/acceptor.ts';
import { Pause } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { byVersion, type Proposal } from '../protocol/paxos-messages.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { ReplicaReply } from '../protocol/replica-messages.ts';
import type { CorruptionRegistry } from '../storage/records/storage.ts';

/**
 * Heals records whose bytes do not match their checksum: each is a small lost disk. The newest
 * record of ALL other replicas takes its place, and what they have accepted of the key, no sooner than
 * 31 s after the damage was found: until then, requests in flight may count on what this replica
 * acknowledged.
 *
 * If no other replica knows the key, or this node does not hold its token, the damage may be in the
 * key itself: then some other key is missing here, nobody can say which, and all tokens of this
 * node become DIRTY for itself.
 *
 * A key without another replica stays damaged: "absent" would be a lie. So does a key that another
 * replica has damaged too, since its newest record may be lost, until an operator accepts that:
 * then the newest record left takes its place.
 */
export interface CorruptionRepairContext extends NodeContext {
  readonly storage: CorruptionRegistry;
  readonly replicas: ReplicaDirectory;
  readonly ledger: Pick<RepairBacklog, 'mark'>;
  /** Told of what is stored here. */
  readonly changes: { note(key: Uint8Array, version: Version): void };
  /** Whether to treat another replica with a damaged record as one that holds nothing. */
  readonly acceptsLoss: boolean;
}

const retryEveryMs = 2_000;
const tellEveryMs = 60_000;
/** Each may bring a value of 1 MiB from every other replica. */
const healedAtOnce = 8;

export class CorruptionRepair {
  readonly #context: CorruptionRepairContext;
  readonly #pause: Pause;
  /** When each damaged key was found. */
  readonly #found = new Map<string, number>();
  #running: Promise<void> | undefined;
  #healed = 0;
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: CorruptionRepairContext) {
    this.#context = context;
    this.#pause = new Pause(context.clock);
  }

  start(): void {
    const { storage } = this.#context;
    for (const key of storage.damagedKeys()) this.#onFound(key);
    storage.onCorruption((key) => this.#onFound(key));
  }

  /** Settles when nothing is under way. */
  async stop(): Promise<void> {
    this.#pause.end();
    await this.#running;
  }

  /** How many keys wait to be healed, and how many have been since the start. */
  status(): { readonly waiting: number; readonly healed: number } {
    return { waiting: this.#found.size, healed: this.#healed };
  }

  #onFound(key: Uint8Array): void {
    const { clock, logger, ring } = this.#context;
    const mapKey = bytesToMapKey(key);
    if (this.#found.has(mapKey)) return;
    this.#found.set(mapKey, clock.monotonicMs());
    logger.error('damaged record: no answer for its key until all other replicas were asked', {
      token: ring.current.partitioner.tokenOf(key),
    });
    logger.debug('the key of the damaged record', { key: formatHex(key) });
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    while (this.#found.size > 0 && !this.#pause.isEnded) {
      const dueMs = this.#context.clock.monotonicMs() - requestLifeMsMax;
      const due = [...this.#found].filter(([, foundMs]) => foundMs <= dueMs);
      for (let from = 0; from < due.length && !this.#pause.isEnded; from += healedAtOnce) {
        const some = due.slice(from, from + healedAtOnce);
        await Promise.all(some.map(([mapKey]) => this.#tryToHeal(mapKey)));
      }
      if (this.#found.size > 0) await this.#pause.rest(retryEveryMs);
    }
    this.#running = undefined;
  }

  async #tryToHeal(mapKey: string): Promise<void> {
    const { logger, ring } = this.#context;
    const key = mapKeyToBytes(mapKey);
    const token = ring.current.partitioner.tokenOf(key);
    try {
      if (!(await this.#heal(key))) return;
    } catch (error: unknown) {
      logger.warn('healing failed', { token, reason: QuorateError.from(error).message });
      return;
    }
    this.#found.delete(mapKey);
    this.#healed++;
    logger.info('damaged record healed from all other replicas', { token });
  }

  async #heal(key: Uint8Array): Promise<boolean> {
    const { node: own, acceptsLoss, storage } = this.#context;
    const ring = this.#context.ring.current;
    const token = ring.partitioner.tokenOf(key);
    // Whoever is entering the token has acknowledged writes too; the old replicas have them all.
    const isHeld = ring.holds(own, token);
    const others = isHeld ? ring.preferenceList(token).filter((node) => node !== own) : [];
    if (isHeld && others.length === 0) return false;
    // Before the records, or what is stored in between would be missed.
    const accepted = await Promise.all(others.map((node) => this.#acceptedBy(node, key)));
    if (accepted.includes('unknown')) return false;
    const replies = await Promise.all(
      others.map((node) => askReplica(this.#context, node, { operation: 'read-value', key })),
    );
    const held = replies.flatMap((reply) => (reply.outcome === 'ok' ? [reply.record] : []));
    const lost = replies.filter(isCorrupt).length;
    if (held.length + lost < others.length || this.#pause.isEnded) return false;
    if (lost > 0 && !(acceptsLoss && held.length > 0)) {
      this.#tellOfLoss(key, lost);
      return false;
    }
    const newest = held.reduce(
      (left, right) => (compareVersions(left?.version, right?.version) < 0 ? right : left),
      undefined,
    );
    // Mark first: once the record is gone, nothing is left to show that a key is missing.
    if (newest === undefined) await this.#markOwnTokens();
    await storage.heal(key, newest, latestOf(accepted));
    if (newest !== undefined) this.#context.changes.note(key, newest.version);
    return true;
  }

  /** What another replica has accepted of a key; `unknown` if it does not say. */
  async #acceptedBy(node: string, key: Uint8Array): Promise<Proposal | 'unknown' | undefined> {
    const token = this.#context.ring.current.partitioner.tokenOf(key);
    const tokens = TokenSet.of([token]).toBytes();
    const request = { operation: 'list-proposals', key, tokens } as const;
    const reply = await askReplica(this.#context, node, request);
    if (reply.outcome !== 'proposals') return 'unknown';
    return reply.proposals.find((proposal) => compareBytes(proposal.key, key) === 0);
  }

  async #markOwnTokens(): Promise<void> {
    const { ledger, logger, node, ring } = this.#context;
    logger.error('a damaged key: another one is missing here, all tokens are to be copied');
    await ledger.mark(node, ring.current.tokensHeld(node));
  }

  /** Only an operator can end this, so it keeps saying so. */
  #tellOfLoss(key: Uint8Array, lost: number): void {
    const { clock, logger, ring } = this.#context;
    if (clock.monotonicMs() < this.#toldAtMs + tellEveryMs) return;
    this.#toldAtMs = clock.monotonicMs();
    logger.error(
      'a record is damaged on several replicas: its newest version may be lost; to go on with the newest that is left, start this node once with --accept-lost-records',
      { token: ring.current.partitioner.tokenOf(key), replicas: lost + 1 },
    );
  }
}

/** The proposal that may be chosen. */
function latestOf(accepted: readonly (Proposal | 'unknown' | undefined)[]): Proposal | undefined {
  let latest: Proposal | undefined;
  for (const proposal of accepted) {
    if (proposal === undefined || proposal === 'unknown') continue;
    if (isSucceededBy(latest, proposal, byVersion)) latest = proposal;
  }
  return latest;
}

function isCorrupt(reply: ReplicaReply): boolean {
  return reply.outcome === 'refused' && reply.reason === 'damaged';
}
