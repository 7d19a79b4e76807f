import { bytesToMapKey } from '../../base/bytes.ts';
import { type CapacityLimits, defaultCapacity } from '../../base/capacity-limits.ts';
import { queuedWriteOverheadBytes } from '../../base/limits.ts';
import { reached } from '../../base/rare-paths.ts';
import { formatVersion } from '../../model/version.ts';
import { type KeyedRecord, recordBytes } from '../../model/versioned-value.ts';
import type { ReplicaService } from '../peers/peer-session.ts';
import type { ReplicaClient } from '../protocol/ports.ts';
import { type ReplicaReply, type ReplicaRequest, refused } from '../protocol/replica-messages.ts';

type OnReply = (reply: ReplicaReply) => void;

/**
 * A client that calls the local replica directly. Reads run immediately. Writes are batched until
 * the next microtask, because one batch costs far less than many single writes.
 *
 * While a record waits for the local disk, each get of its key writes it back, and then finishes through
 * the other replicas. No quota covers those write-backs, and they could fill the disk queue. Beyond one
 * sender's share of that queue, a repeated `replicate` is therefore postponed.
 */
export class OwnReplica implements ReplicaClient {
  readonly #service: ReplicaService;
  readonly #capacity: CapacityLimits;
  #stores: ReplicaRequest[] = [];
  #onReplies: OnReply[] = [];
  /** The latest deadline of `#stores`. */
  #deadlineMs = 0;
  /** The memory of the unanswered `replicate` requests. */
  #replicatingBytes = 0;
  /** The version and key of those that were sent beyond the share. */
  readonly #excess = new Set<string>();

  constructor(service: ReplicaService, capacity: CapacityLimits = defaultCapacity) {
    this.#service = service;
    this.#capacity = capacity;
  }

  hasCapacity(): boolean {
    return true;
  }

  send(request: ReplicaRequest, deadlineMs: number, onReply: OnReply): void {
    if (request.operation === 'replicate') this.#replicate(request, deadlineMs, onReply);
    else if ('record' in request) this.#addToBatch(request, deadlineMs, onReply);
    else this.#service.handle([request], (_index, reply) => onReply(reply), deadlineMs);
  }

  #replicate(request: ReplicaRequest & KeyedRecord, deadlineMs: number, onReply: OnReply): void {
    const { key, record } = request;
    const isExcess = this.#replicatingBytes >= this.#capacity.waitingWriteShareBytes;
    const name = isExcess ? `${formatVersion(record.version)} ${bytesToMapKey(key)}` : undefined;
    if (name !== undefined && this.#excess.has(name)) {
      reached('limit: repeated write-back is postponed');
      // Like any reply to a write, the refusal is asynchronous.
      void Promise.resolve(refused('not-now')).then(onReply);
      return;
    }
    const bytes = queuedWriteOverheadBytes + recordBytes(key, record);
    this.#replicatingBytes += bytes;
    if (name !== undefined) this.#excess.add(name);
    this.#addToBatch(request, deadlineMs, (reply) => {
      this.#replicatingBytes -= bytes;
      if (name !== undefined) this.#excess.delete(name);
      onReply(reply);
    });
  }

  #addToBatch(request: ReplicaRequest, deadlineMs: number, onReply: OnReply): void {
    this.#deadlineMs =
      this.#stores.length === 0 ? deadlineMs : Math.max(this.#deadlineMs, deadlineMs);
    this.#stores.push(request);
    this.#onReplies.push(onReply);
    if (this.#stores.length === 1) void Promise.resolve().then(() => this.#store());
  }

  #store(): void {
    const stores = this.#stores;
    const onReplies = this.#onReplies;
    this.#stores = [];
    this.#onReplies = [];
    this.#service.handle(stores, (index, reply) => onReplies[index]?.(reply), this.#deadlineMs);
  }
}
