import { bytesToMapKey } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { TokenSet } from '../../model/token-set.ts';
import { compareVersions, formatVersion, type Version } from '../../model/version.ts';
import type { Timer } from '../../runtime/clock.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ProposalStore, RecordStore } from '../storage/records/storage.ts';
import { visibleVersion } from '../storage/records/visible-version.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';

/**
 * Finishes conditional writes whose coordinators died between their votes and the store. The next
 * conditional write of the key would do it too, but there may never be one, and the proposal takes room.
 *
 * A proposal is left to its coordinator for as long as a request can live. Then any node that has it
 * finds out whether it was chosen, and has it stored if it may have been.
 *
 * After a start that cannot wait: what the disk holds of such writes may have been shown to readers, and
 * this replica answers no reads of their keys before it is sure.
 */
export interface PaxosRepairContext extends NodeContext {
  readonly storage: ProposalStore & RecordStore;
  readonly floors: GcThresholdStore;
  readonly ledger: Pick<RepairBacklog, 'mark'>;
  /** What those hear who watch. */
  readonly changes: { note(key: Uint8Array, version: Version): void };
  /** Finishes what was begun for a key. @returns the version that everybody sees then. */
  readonly finish: (key: Uint8Array) => Promise<Version | undefined>;
}

const lookEveryMs = 10_000;
const lookEveryMsInDoubt = 100;
const lookedAtMax = 256;
/** Each may bring a value of 1 MiB from every replica. */
const finishedAtOnce = 8;

export class PaxosRepair {
  readonly #context: PaxosRepairContext;
  /** By key and version, when each was first seen here. */
  #seen = new Map<string, number>();
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(context: PaxosRepairContext) {
    this.#context = context;
  }

  start(): void {
    // Not all nodes at once: they would outvote each other.
    const { clock, random, storage } = this.#context;
    const everyMs = storage.doubtedKeys().length > 0 ? lookEveryMsInDoubt : lookEveryMs;
    this.#timer = clock.schedule(everyMs * (0.5 + random.fraction()), () => {
      this.#running = this.#look().finally(() => {
        this.#running = undefined;
        if (!this.#isStopped) this.start();
      });
    });
  }

  /** Settles when nothing is under way. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#running;
  }

  async #look(): Promise<void> {
    const { logger, storage } = this.#context;
    const doubted = storage.doubtedKeys();
    const due = doubted.length > 0 ? doubted : this.#findOld();
    let finished = 0;
    for (let from = 0; from < due.length && !this.#isStopped; from += finishedAtOnce) {
      const some = due.slice(from, from + finishedAtOnce);
      const areDone = await Promise.all(some.map((key) => this.#finish(key)));
      finished += areDone.filter(Boolean).length;
    }
    if (finished === 0) return;
    logger.info('conditional writes that nobody had finished were looked after', {
      writes: finished,
    });
  }

  /** The keys of proposals whose coordinators are gone. */
  #findOld(): readonly Uint8Array[] {
    const { clock, storage } = this.#context;
    const seen = new Map<string, number>();
    const old: Uint8Array[] = [];
    for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined; ) {
      const { found, next } = storage.proposals(start, lookedAtMax);
      for (const { key, record } of found) {
        const name = `${formatVersion(record.version)} ${bytesToMapKey(key)}`;
        const sinceMs = this.#seen.get(name) ?? clock.monotonicMs();
        seen.set(name, sinceMs);
        if (clock.monotonicMs() - sinceMs >= requestLifeMsMax) old.push(key);
      }
      start = next;
    }
    this.#seen = seen;
    return old;
  }

  async #finish(key: Uint8Array): Promise<boolean> {
    const { changes, finish, floors, ledger, node, ring, storage } = this.#context;
    const token = ring.current.partitioner.tokenOf(key);
    try {
      const newest = await finish(key);
      const held = visibleVersion(storage, key, floors.gcThresholdOf(token));
      // Nobody keeps a hint for what this replica had acknowledged before it ended.
      const isBehind = storage.isDoubted(key) && compareVersions(held, newest) < 0;
      if (isBehind) await ledger.mark(node, TokenSet.of([token]));
      storage.trust(key);
      // It was kept from those who watch while it was in doubt.
      const stored = storage.versionOf(key);
      if (stored !== undefined) changes.note(key, stored);
      const proposal = storage.proposalOf(key);
      // What is stored has taken its place, or it was never chosen and never will be.
      if (proposal !== undefined && compareVersions(held, proposal.record.version) >= 0) {
        await storage.dropProposal(key, proposal);
      }
      return true;
    } catch {
      // A damaged record is healed by others, and a disk that fails is reported elsewhere.
      return false;
    }
  }
}
