/**
 * Ends the transactions of failed coordinators. A replica that holds an overdue intent:
 *
 * 1. Tries to abort its transaction. If that is already decided, the attempt reveals the decision.
 * 2. Removes the intent after an abort. After a commit, it stores all records and deletes the decision.
 * 3. Unless the transaction aborted, catches up with the key. The transaction may have finished without this
 *    replica, and a read in progress could combine this replica's old record with an old reply of another.
 * 4. Removes the intent. If step 3 keeps failing, it does so once all such reads have ended, because that
 *    step can need disk space, or a Paxos vote that the intent blocks.
 *
 * A coordinator can also fail after its stores have removed every intent. A sweep finishes such commits.
 *
 * Timers only decide when recovery starts. Aborting a running transaction is safe: it starts again.
 */
import { rethrowIfBug } from '../../base/assert.ts';
import { bytesToMapKey, keyAfter, mapKeyToBytes } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { Semaphore } from '../../base/semaphore.ts';
import { abortsMax, isDecisionKey, reservedKeys } from '../../model/decision-key.ts';
import { isTombstone } from '../../model/record-layout.ts';
import { compareVersions, isThresholdVersion, type Version } from '../../model/version.ts';
import type { Value } from '../../model/versioned-value.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { Decision } from '../protocol/intent-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { BlockedKeys } from '../status/blocked-keys.ts';
import type { HeldIntent } from '../storage/records/intents.ts';
import type { Storage } from '../storage/records/storage.ts';
import {
  backgroundTimeoutMs,
  decide,
  decodeCommit,
  deleteCommit,
  innerCall,
  isAbort,
  type KeyOperations,
  readPastIntents,
  storeRecord,
} from './decision.ts';

/** Dependencies of {@link IntentRecovery}. */
export interface IntentRecoveryContext extends NodeContext {
  readonly storage: Pick<Storage, 'commits' | 'intents' | 'skim' | 'view'>;
  readonly replicas: ReplicaDirectory;
  /** Recovery starts no call while the coordinator is closed, so that a graceful stop ends. */
  readonly coordinator: KeyOperations & { readonly isAccepting: boolean };
}

/** What this replica knows of a transaction whose intents it holds. Times are monotonic. */
interface Pending {
  readonly decision: Decision;
  readonly seenAtMs: number;
  intents: readonly HeldIntent[];
  /** Infinite while recovery runs. */
  nextTryMs: number;
  /** When step 2 was first complete. */
  finishedAtMs?: number;
  cause?: QuorateError;
}

const scanIntervalMs = 100;
/** The age at which an intent that blocks a request is overdue, and the pause after a failed recovery. */
const overdueMs = 400;
const sweepIntervalMs = 10_000;
const indexedPerSlice = 2_048;
/** Each recovery may hold a decision of 1 MiB. */
const concurrency = 64;

export class IntentRecovery {
  /** Transactions that this node has aborted or completed for another, since startup. */
  recovered = 0;
  readonly #context: IntentRecoveryContext;
  readonly #scans: BackgroundTask;
  readonly #sweeps: BackgroundTask;
  readonly #permits = new Semaphore(concurrency);
  /** By decision key. */
  #pending = new Map<string, Pending>();
  /** The stored commits at the last sweep; `undefined` until those from before startup are indexed. */
  #swept: ReadonlySet<string> | undefined;

  constructor(context: IntentRecoveryContext) {
    const { random, storage } = context;
    this.#context = context;
    this.#scans = new BackgroundTask(context, {
      name: 'transaction recovery',
      step: () => this.#scan(),
      delayMs: () =>
        storage.intents.count + this.#pending.size > 0
          ? scanIntervalMs * (0.5 + random.fraction())
          : undefined,
    });
    this.#sweeps = new BackgroundTask(context, {
      name: 'cleanup of transactions',
      step: () => this.#sweep(),
      delayMs: () => sweepIntervalMs,
    });
  }

  start(): void {
    this.#context.storage.intents.onAdd = () => this.#scans.start();
    this.#scans.start();
    this.#sweeps.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#scans.stop(), this.#sweeps.stop()]);
  }

  /** The transactions whose recovery has failed. */
  blocked(): readonly BlockedKeys[] {
    const { clock, ring } = this.#context;
    return [...this.#pending.values()].flatMap(({ cause, intents, seenAtMs }) => {
      if (cause === undefined) return [];
      const tokens = [...new Set(intents.map(({ key }) => ring.current.partitioner.tokenOf(key)))];
      return { tokens, count: intents.length, blockedMs: clock.monotonicMs() - seenAtMs, cause };
    });
  }

  #scan(): void {
    const { clock, coordinator, storage } = this.#context;
    const nowMs = clock.monotonicMs();
    const before = this.#pending;
    this.#pending = new Map();
    for (const [name, intents] of Map.groupBy(storage.intents.all(), ({ decision }) =>
      bytesToMapKey(decision.key),
    )) {
      const { decision } = intents[0] as HeldIntent;
      const pending = before.get(name) ?? {
        decision,
        intents,
        seenAtMs: nowMs,
        nextTryMs: nowMs + overdueMs * 2 ** Math.min(decision.key.at(-1) ?? 0, abortsMax),
      };
      pending.intents = intents;
      this.#pending.set(name, pending);
      // An intent that blocks nothing is left to its coordinator, which may only be slow.
      const isWanted =
        intents.some(({ isBlocking }) => isBlocking) ||
        nowMs - pending.seenAtMs >= requestLifeMsMax;
      if (!isWanted || nowMs < pending.nextTryMs) continue;
      pending.nextTryMs = Number.POSITIVE_INFINITY;
      coordinator.awaitOnStop(this.#permits.run(() => this.#tryToResolve(pending)));
    }
  }

  async #tryToResolve(pending: Pending): Promise<void> {
    try {
      if (this.#context.coordinator.isAccepting) await this.#resolve(pending);
    } catch (error: unknown) {
      rethrowIfBug(error);
      pending.cause = QuorateError.from(error);
    }
    pending.nextTryMs = this.#context.clock.monotonicMs() + overdueMs;
  }

  async #resolve(pending: Pending): Promise<void> {
    const { clock, coordinator, storage } = this.#context;
    const { decision, intents } = pending;
    if (pending.finishedAtMs === undefined) {
      const abort = await decide(coordinator, decision, {
        value: undefined,
        timeoutMs: backgroundTimeoutMs,
      });
      if (abort.isApplied) this.recovered++;
      const record = abort.isApplied ? abort.record : abort.current.record;
      if (isAbort(record)) {
        reached('transaction: recovery finds an abort');
        for (const intent of intents) storage.intents.remove(intent);
        return;
      }
      if (record?.value !== undefined)
        await this.#finish(decision.key, record.version, record.value);
      pending.finishedAtMs = clock.monotonicMs();
    }
    const haveReadsEnded = clock.monotonicMs() - pending.finishedAtMs >= requestLifeMsMax;
    const release = async (intent: HeldIntent): Promise<void> => {
      if (!haveReadsEnded && storage.intents.find(intent) === intent) await this.#catchUp(intent);
      storage.intents.remove(intent);
    };
    await allOrFirstFailure(intents.map(release));
  }

  /** Stores the records of a commit, and deletes it. */
  async #finish(key: Uint8Array, version: Version, commit: Value): Promise<void> {
    const { coordinator, ring } = this.#context;
    const records = decodeCommit(commit);
    if (records === undefined) {
      const token = ring.current.partitioner.tokenOf(key);
      throw new QuorateError(
        'INTERNAL',
        {},
        `the decision of a transaction in token ${token} is malformed: report a bug`,
      );
    }
    reached('transaction: recovery completes a commit');
    await allOrFirstFailure(
      records.map((record) => storeRecord(coordinator, record, () => backgroundTimeoutMs)),
    );
    if ((await deleteCommit(coordinator, key, version)).isApplied) this.recovered++;
  }

  /** Step 3. */
  async #catchUp({ key, version }: HeldIntent): Promise<void> {
    const { coordinator, node } = this.#context;
    const record = await readPastIntents(coordinator, key, backgroundTimeoutMs);
    // An older record proves an abort. A GC threshold is raised only once every replica has caught up.
    if (
      record === undefined ||
      compareVersions(record.version, version) < 0 ||
      isThresholdVersion(record.version)
    )
      return;
    reached('transaction: replica catches up before it removes an intent');
    const reply = await askReplica(
      this.#context,
      node,
      { operation: 'replicate', key, record },
      'urgent',
    );
    if (reply.outcome === 'ok' || (reply.outcome === 'refused' && reply.reason === 'not-a-replica'))
      return;
    throw new QuorateError('REPLICA_FAILURE', {}, `${node} cannot store the key's newest record`);
  }

  /** Finishes the commits that this replica has stored since before the last sweep. */
  async #sweep(): Promise<void> {
    const { ring, storage } = this.#context;
    if (!ring.current.hasTransactions) return;
    if (this.#swept === undefined) await this.#indexCommits();
    const stale = [...storage.commits].filter((name) => this.#swept?.has(name) ?? true);
    this.#swept = new Set(storage.commits);
    const finished = allOrFirstFailure(
      stale.map((name) => this.#permits.run(() => this.#finishStored(name))),
    );
    this.#context.coordinator.awaitOnStop(finished);
    await finished.catch((error: unknown) => {
      // An outage is reported elsewhere, but a malformed decision is not.
      if (!QuorateError.from(error).retryable) throw error;
    });
  }

  /** Tombstones of decisions are many, so only the first sweep scans the table. */
  async #indexCommits(): Promise<void> {
    const { storage } = this.#context;
    for (
      let start: Uint8Array | undefined = reservedKeys.start;
      start && !this.#sweeps.isStopped;
    ) {
      const range = { start, end: reservedKeys.end };
      let keysLeft = indexedPerSlice;
      start = undefined;
      storage.skim(range, (key, record) => {
        if (isDecisionKey(key) && !isTombstone(record)) storage.commits.add(bytesToMapKey(key));
        if (--keysLeft === 0) start = keyAfter(key);
        return keysLeft > 0;
      });
      await this.#sweeps.sleep(1);
    }
  }

  async #finishStored(name: string): Promise<void> {
    const { coordinator, node, storage } = this.#context;
    if (!coordinator.isAccepting) return;
    const key = mapKeyToBytes(name);
    // Handoff deletes records without a tombstone.
    if (storage.view(key)?.value === undefined) return void storage.commits.delete(name);
    // If only this replica has missed the deletion, the read repairs it.
    const { record } = await coordinator.get({
      ...innerCall,
      key,
      timeoutMs: backgroundTimeoutMs,
      asked: node,
    });
    if (record?.value !== undefined) await this.#finish(key, record.version, record.value);
  }
}

/** Like `Promise.all`, but waits for all of them, so that a retry never overlaps an earlier call. */
async function allOrFirstFailure(calls: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(calls);
  await Promise.all(calls);
}
