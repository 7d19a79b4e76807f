import { formatHex } from '../../../src/base/bytes.ts';
import type { Token } from '../../../src/model/partitioner.ts';
import type { Ring } from '../../../src/model/ring.ts';
import { compareVersions, formatVersion, type Version } from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import type { Disk } from '../../../src/server/node/disk.ts';
import type { Engine } from '../../../src/server/node/engine.ts';
import type { EngineParts } from '../../../src/server/node/engine-parts.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../src/server/protocol/replica-messages.ts';
import {
  versionUnlessCorrupt,
  visibleVersion,
} from '../../../src/server/storage/records/visible-version.ts';
import type { SimulatedHost } from '../simulated-time.ts';
import { type AuditedCluster, type AuditedKey, entryOf } from './audited-cluster.ts';

type Operation = ReplicaRequest['operation'];
export type RequestOf<Kind extends Operation> = ReplicaRequest & { readonly operation: Kind };
export type OnReply = (reply: ReplicaReply) => void;
type RequestListener = (request: ReplicaRequest) => OnReply | undefined;
type StoreListener = (key: AuditedKey, record: VersionedValue) => void;

const noBytes = new Uint8Array();

/**
 * One process of a simulated node, as the audits of its protocols see it: the requests that its replica
 * receives, its replies and its stored records. The audits use no timers and no randomness.
 */
export class AuditedNode {
  readonly name: string;
  /** Identifies the node's data directory. */
  readonly diskId: string;
  readonly parts: EngineParts;
  readonly disk: Disk;
  readonly host: SimulatedHost;
  readonly #cluster: AuditedCluster;
  readonly #requestListeners = new Map<Operation, RequestListener[]>();
  readonly #replyListeners: OnReply[] = [];
  readonly #storeListeners: StoreListener[] = [];
  /** A node that starts from an old copy of its data is at fault only if it is admitted. */
  #startProblems: string[] | undefined = [];

  /** Call before the engine starts. */
  constructor(cluster: AuditedCluster, engine: Engine, host: SimulatedHost, disk: Disk) {
    this.name = engine.context.node;
    this.diskId = `${this.name} ${disk.ownData.origin.id}`;
    [this.#cluster, this.parts, this.host, this.disk] = [cluster, engine.parts, host, disk];
    if (cluster.nodes.get(this.name)?.host.isDead !== false) cluster.nodes.set(this.name, this);
    this.before(engine, 'open', () => {
      cluster.nodes.set(this.name, this);
      for (const problem of this.#startProblems ?? []) cluster.problems.add(problem);
      this.#startProblems = undefined;
    });
    this.#observeRequests();
    this.#observeStorage();
  }

  get ring(): Ring {
    return this.parts.ring.current;
  }

  keyOf(key: Uint8Array): AuditedKey {
    return this.#cluster.keyOf(key, this.ring);
  }

  /** Names this node's data of a token. It drops the data when the token leaves, or the disk is lost. */
  copyOf(token: Token, ring = this.ring): string {
    return `${this.diskId} ${ring.placeOf(token).enteredAt[this.name] ?? 0}`;
  }

  /** Whether the node runs, and claims to have all data of a token. */
  isComplete(token: Token): boolean {
    const { bootstrap, rebuild } = this.parts;
    const isServing = !this.host.isDead && this.#startProblems === undefined;
    const hasData = rebuild?.status().isOver !== false && bootstrap.isBootstrapped(token);
    return isServing && hasData && this.ring.holds(this.name, token);
  }

  /** Whether a read of this replica would certainly return an older version. */
  lacks({ key, token }: AuditedKey, version: Version): boolean {
    const { gcThresholds, storage } = this.parts;
    const held = () => visibleVersion(storage, key, gcThresholds.gcThresholdOf(token));
    return this.inspect(() => compareVersions(held(), version) < 0) ?? false;
  }

  /** Reads the node's storage; `undefined` if the process has ended or a record is corrupt. */
  inspect<Result>(read: () => Result): Result | undefined {
    if (this.host.isDead || this.parts.storage.corrupt.size > 0) return undefined;
    try {
      return read();
    } catch {
      return undefined;
    }
  }

  report(problem: string | undefined, key?: AuditedKey): void {
    if (problem === undefined || this.host.isDead) return;
    const text = `${key ? `key ${formatHex(key.key)}: ` : ''}${this.name} ${problem}`;
    if (this.#startProblems) this.#startProblems.push(text);
    else this.#cluster.problems.add(text);
  }

  /** Calls the listener when a request arrives, and the function that it returns for the reply. */
  onRequest<Kind extends Operation>(
    operations: readonly Kind[],
    listener: (request: RequestOf<Kind>) => OnReply | undefined,
  ): void {
    for (const operation of operations)
      entryOf(this.#requestListeners, operation, () => []).push(listener as RequestListener);
  }

  /** Calls the listener for every reply of the replica. */
  onReply(listener: OnReply): void {
    this.#replyListeners.push(listener);
  }

  /** Calls the listener when the replica begins to store a record, before the key lists it. */
  onStore(listener: StoreListener): void {
    this.#storeListeners.push(listener);
  }

  /**
   * Calls the listener before each call of a method, and the function that it returns, if any, with the
   * method's result.
   */
  before<Name extends string, Target extends Record<Name, (...args: never[]) => unknown>>(
    target: Target,
    name: Name,
    listener: (...args: Parameters<Target[Name]>) => unknown,
  ): void {
    const method = target[name];
    const observed = (...args: Parameters<Target[Name]>) => {
      const onReturn = this.host.isDead ? undefined : listener(...args);
      const result = method.apply(target, args);
      if (typeof onReturn === 'function') onReturn(result);
      return result;
    };
    Object.assign(target, { [name]: observed });
  }

  /** For {@link before}: calls the listener once the method's promise is fulfilled. */
  onFulfilled<Result>(listener: (result: Result) => void): (promise: Promise<Result>) => void {
    return (promise) =>
      void promise.then(
        (result) => this.host.isDead || listener(result),
        () => undefined,
      );
  }

  #observeRequests(): void {
    const { replica } = this.parts;
    const handle = replica.handle.bind(replica);
    replica.handle = (requests, respond, deadlineMs) => {
      if (this.host.isDead) return handle(requests, respond, deadlineMs);
      const onReplies = requests.map((request) =>
        this.#requestListeners.get(request.operation)?.map((listener) => listener(request)),
      );
      const observed: typeof respond = (index, reply) => {
        if (!this.host.isDead) {
          for (const onReply of this.#replyListeners) onReply(reply);
          for (const onReply of onReplies[index] ?? []) onReply?.(reply);
        }
        respond(index, reply);
      };
      handle(requests, observed, deadlineMs);
    };
  }

  #observeStorage(): void {
    const { storage } = this.parts;
    this.before(storage, 'applyBatch', (records) => {
      const [ring, sequence] = [this.ring, this.#cluster.nextSequence()];
      const begun = records.map(({ key: bytes, record: full }) => {
        const key = this.keyOf(bytes);
        const record = { ...full, value: full.value && { ...full.value, bytes: noBytes } };
        for (const listener of this.#storeListeners) listener(key, record);
        const version = formatVersion(record.version);
        // An earlier process may have been killed after it stored the record, but before its write returned.
        const id = `${this.name} ${version}`;
        const wasStored =
          key.begun.has(id) &&
          compareVersions(versionUnlessCorrupt(storage, bytes), record.version) === 0;
        if (!wasStored) key.begun.set(id, sequence);
        const known = entryOf(key.records, version, () => record);
        return { key, record: known, begunAt: key.begun.get(id) ?? sequence };
      });
      return this.onFulfilled((versions: readonly Version[]) => {
        for (const [index, { key, record, begunAt }] of begun.entries()) {
          const writes = entryOf(key.writes, this.copyOf(key.token, ring), () => []);
          const isHeld = compareVersions(versions[index], record.version) === 0;
          if (!isHeld || compareVersions(record.version, writes.at(-1)?.record.version) <= 0)
            continue;
          const durableAt = this.#cluster.nextSequence();
          writes.push({ record, by: this, epoch: ring.epoch, begunAt, durableAt });
        }
      });
    });
    // A corrupt record is lost, and the other replicas need not have received it.
    storage.corrupt.onFound((bytes) => {
      const key = this.keyOf(bytes);
      key.writes.delete(this.copyOf(key.token));
    });
  }
}
