/** A simulated cluster in which a test delays or loses the requests of each step of a transaction. */
import assert from 'node:assert/strict';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { Condition } from '../../../../src/model/condition.ts';
import type { ConsistencyLevel } from '../../../../src/model/consistency-level.ts';
import { isDecisionKey } from '../../../../src/model/decision-key.ts';
import { everything } from '../../../../src/model/key-range.ts';
import type { PackedRecord } from '../../../../src/model/packed-records.ts';
import type { TransactionStep } from '../../../../src/model/transaction.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import type { Engine } from '../../../../src/server/node/engine.ts';
import type { Intent } from '../../../../src/server/protocol/intent-messages.ts';
import {
  failedReply,
  type ReplicaReply,
  type ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
  textOf,
  textValue,
} from '../../../support/simulated-cluster.ts';

/** Two keys with different tokens. A transaction that writes both has its decision in the first one's. */
export const [first, second] = [10, 20];
/** The replicas of both keys, in a cluster of three or four nodes. */
export const holders: readonly string[] = ['replica0', 'replica1', 'replica2'];
/** The default coordinator, which holds neither key. */
export const outsider = 'replica3';

/** Makes a GC round start a few seconds after a delete. */
export const fastGc: SimulatedClusterOptions = {
  tombstoneAgeMs: 5_000,
  gcTiming: { ageMsMin: 5_000, pollMs: 500 },
};

/** `decide` is the Paxos round of a commit or an abort, `publish` stores its result, and `delete` removes a commit. */
export type Step = 'read' | 'intend' | 'validate' | 'decide' | 'publish' | 'store' | 'delete';

/** A request from one node to a replica. */
interface Sent {
  readonly from: string;
  readonly to: string;
  readonly request: ReplicaRequest;
  readonly operation: ReplicaRequest['operation'];
  readonly step: Step | undefined;
  /** The first byte of its key. */
  readonly key: number | undefined;
}

/** Selects requests by their properties. An array allows any of its elements. */
type Filter = {
  readonly [Name in Exclude<keyof Sent, 'request'>]?: Sent[Name] | readonly Sent[Name][];
};

/** Intercepts requests until it is opened. */
interface Gate {
  /** Advances time until a request has arrived, and the requests that passed have been answered. */
  reached(limitMs?: number): Promise<void>;
  open(): void;
}

interface Rule {
  readonly filter: Filter;
  readonly intercept: (send: () => void, fail: () => void) => void;
}

export function put(key: number, text: string, condition?: Condition): TransactionStep {
  return { key: Uint8Array.of(key), condition, write: { value: textValue(text) } };
}

export function check(key: number, condition: Condition): TransactionStep {
  return { key: Uint8Array.of(key), condition };
}

export function remove(key: number): TransactionStep {
  return { key: Uint8Array.of(key), write: { value: undefined } };
}

export const putBoth: readonly TransactionStep[] = [put(first, 'new'), put(second, 'new')];

export class Scene<Cluster extends SimulatedCluster = SimulatedCluster> {
  readonly cluster: Cluster;
  readonly time: Cluster['time'];
  /** The requests of transactions so far, including intercepted ones. */
  readonly sent: Sent[] = [];
  readonly #rules = new Set<Rule>();
  readonly #recipients = new WeakMap<Intent, Set<string>>();

  /** @param cluster a cluster whose nodes have not started. */
  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.time = cluster.time;
    cluster.onEngine = (engine) => this.#attach(engine);
  }

  /** Starts four durable nodes, and sets both keys to `old`. Repair is off, because it would hide a lost record. */
  static async start(options: SimulatedClusterOptions = {}): Promise<Scene> {
    const defaults = { isDurable: true, mode: 'NONE', versionBaseline: clockAtMs(1_000) } as const;
    const scene = new Scene(new SimulatedCluster({ ...defaults, ...options }));
    await scene.boot(...scene.cluster.names);
    await scene.putOld();
    return scene;
  }

  async boot(...nodes: readonly string[]): Promise<void> {
    await this.time.settle(Promise.all(nodes.map((node) => this.cluster.boot(node))));
    await this.time.advance(1_500);
  }

  /** Cuts the power of some nodes at once, and starts them again. */
  async restart(...nodes: readonly string[]): Promise<void> {
    for (const node of nodes) this.cluster.kill(node);
    await this.boot(...nodes);
  }

  async putOld(): Promise<void> {
    for (const key of [first, second]) await this.cluster.put('replica0', key, 'old', 'ALL', 9_000);
  }

  parts(node: string): Engine['parts'] {
    return this.cluster.engine(node).parts;
  }

  /** Delays matching requests. They are lost if their sender dies first. */
  hold(filter: Filter): Gate {
    const held: (() => void)[] = [];
    const gate = this.#gate(filter, (send) => held.push(send));
    const open = () => {
      gate.open();
      for (const send of held.splice(0)) send();
    };
    return { ...gate, open };
  }

  /** Fails matching requests, as a broken connection does. */
  lose(filter: Filter): Gate {
    return this.#gate(filter, (_send, fail) => fail());
  }

  /** Starts a transaction, and lets the caller advance time. @returns its outcome in words. */
  begin(steps = putBoth, node = outsider, timeoutMs = 5_000): Promise<string> {
    return this.parts(node)
      .coordinator.transact(steps, timeoutMs)
      .then(
        (result) => (result.isApplied ? 'applied' : `step ${result.unmetStep} unmet`),
        (error: unknown) => (QuorateError.from(error).mayHaveApplied ? 'unknown' : 'not applied'),
      );
  }

  transact(steps = putBoth, node = outsider, timeoutMs = 5_000): Promise<string> {
    return this.time.settle(this.begin(steps, node, timeoutMs));
  }

  /** Commits a transaction that stores only its first key. No node can store the second until the gate opens. */
  async storeHalf(steps = putBoth, node = outsider): Promise<Gate> {
    const stores = this.lose({ step: 'store', key: second });
    assert.equal(await this.transact(steps, node, 300), 'unknown');
    assert.equal(await this.get(first), 'new');
    return stores;
  }

  /** Starts a get. @returns its text, `absent`, or `failed`. */
  beginGet(key: number, node = 'replica0', level: ConsistencyLevel = 'QUORUM'): Promise<string> {
    return this.cluster.startRead(node, key, level, 5_000).then(
      ({ record }) => (record?.value === undefined ? 'absent' : textOf(record.value)),
      () => 'failed',
    );
  }

  get(key: number, node?: string, level?: ConsistencyLevel): Promise<string> {
    return this.time.settle(this.beginGet(key, node, level));
  }

  /** Gets the first key and then the second. */
  async both(node?: string): Promise<readonly string[]> {
    return [await this.get(first, node), await this.get(second, node)];
  }

  /** The condition that a key keeps its current version. */
  async unchanged(key: number): Promise<Condition & { readonly kind: 'version' }> {
    const { record } = await this.cluster.read('replica0', key);
    return { kind: 'version', version: record?.version ?? assert.fail(`${key} has no version`) };
  }

  /** `key=value` for each live record of a list. */
  async list(level: ConsistencyLevel = 'QUORUM'): Promise<readonly string[]> {
    const query = {
      range: everything,
      level,
      limit: undefined,
      isReverse: false,
      isKeysOnly: false,
    };
    return this.#lines(this.parts('replica0').coordinator.list(query));
  }

  /** `key=value` for each live record of an export. */
  export(): Promise<readonly string[]> {
    return this.#lines(this.parts('replica0').coordinator.instant());
  }

  /** Sends a request directly to a replica. */
  ask(node: string, request: ReplicaRequest): Promise<ReplicaReply> {
    return this.time.settle(
      new Promise((resolve) => this.parts(node).replica.handle([request], (_, it) => resolve(it))),
    );
  }

  /** The running nodes that hold an intent. */
  withIntents(): readonly string[] {
    return this.#running().filter((node) => this.parts(node).storage.intents.count > 0);
  }

  /** The running nodes that hold a commit. */
  withCommits(): readonly string[] {
    return this.#running().filter((node) => this.parts(node).storage.commits.size > 0);
  }

  /** Advances time until no running node holds an intent or a commit. */
  untilClean(limitMs = 25_000): Promise<void> {
    const isClean = () => this.withIntents().length + this.withCommits().length === 0;
    return this.time.until(isClean, limitMs, 100);
  }

  /** Deletes another key of a token, so that the token needs a GC round. */
  async leaveTombstone(token: number): Promise<void> {
    const request = { level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
    const { coordinator } = this.parts('replica0');
    await this.time.settle(
      coordinator.write({ ...request, key: Uint8Array.of(token, 1), value: undefined }),
    );
  }

  /** Advances time until GC has collected a token's present tombstones. Needs {@link fastGc}. */
  async collect(token: number): Promise<void> {
    await this.leaveTombstone(token);
    const isPurged = (node: string) =>
      this.parts(node).storage.get(Uint8Array.of(token, 1)) === undefined;
    await this.time.until(() => holders.every(isPurged), 60_000, 250);
  }

  async #lines(pages: AsyncIterable<readonly PackedRecord[]>): Promise<readonly string[]> {
    const records = (await this.time.settle(Array.fromAsync(pages))).flat();
    return records.flatMap(({ key, record: { value } }) =>
      value === undefined ? [] : `${key[0]}=${textOf(value)}`,
    );
  }

  #running(): readonly string[] {
    return this.cluster.names.filter((node) => this.cluster.isUp(node));
  }

  #gate(filter: Filter, intercept: Rule['intercept']): Gate {
    let isReached = false;
    const rule: Rule = {
      filter,
      intercept: (send, fail) => {
        isReached = true;
        intercept(send, fail);
      },
    };
    this.#rules.add(rule);
    return {
      reached: async (limitMs = 5_000) => {
        await this.time.until(() => isReached, limitMs, 5);
        await this.time.advance(20);
      },
      open: () => void this.#rules.delete(rule),
    };
  }

  #attach({ context: { clock, node: from }, parts: { replicas } }: Engine): void {
    const clientOf = replicas.clientOf.bind(replicas);
    replicas.clientOf = (to) => ({
      hasCapacity: (bytes) => clientOf(to).hasCapacity(bytes),
      send: (request, deadlineMs, onReply, ...rest) => {
        const key = 'key' in request ? request.key[0] : undefined;
        const step = this.#stepOf(to, request);
        const sent: Sent = { from, to, request, operation: request.operation, step, key };
        if (step !== undefined) this.sent.push(sent);
        const send = () => clientOf(to).send(request, deadlineMs, onReply, ...rest);
        const rule = this.#rules.values().find(({ filter }) => matches(sent, filter));
        if (rule === undefined) return send();
        // The clock of a dead process runs no timers.
        rule.intercept(
          () => clock.schedule(0, send),
          () => clock.schedule(1, () => onReply(failedReply)),
        );
      },
    });
  }

  #stepOf(to: string, request: ReplicaRequest): Step | undefined {
    switch (request.operation) {
      case 'read-value':
      case 'read-version':
        return request.passesIntents || request.epoch === undefined ? undefined : 'read';
      case 'intend': {
        const recipients =
          request.intent && this.#recipients.getOrInsertComputed(request.intent, () => new Set());
        if (recipients === undefined || recipients.has(to)) return 'validate';
        recipients.add(to);
        return 'intend';
      }
      case 'prepare': {
        const { condition, key } = request;
        const isDelete = condition?.kind === 'version' && condition.version.number === 1;
        if (!isDecisionKey(key)) return undefined;
        return isDelete ? 'delete' : 'decide';
      }
      case 'accept':
        if (!isDecisionKey(request.key)) return undefined;
        return request.proposal.version.number === 2 ? 'delete' : 'decide';
      case 'replicate':
        return isDecisionKey(request.key) ? 'publish' : 'store';
      default:
        return undefined;
    }
  }
}

function matches(sent: Sent, filter: Filter): boolean {
  return Object.entries(filter).every(([name, allowed]) =>
    [allowed].flat().some((value) => value === sent[name as keyof Filter]),
  );
}
