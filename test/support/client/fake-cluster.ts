import { Status } from '../../../generated/google/rpc/status.ts';
import {
  type ListRequest,
  type ListResponse,
  type PipelineAnswer,
  PipelineRequest,
  PipelineResponse,
  type WatchRequest,
  type WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { ClientKeyView } from '../../../src/client/keys/client-key-view.ts';
import { text } from '../../../src/client/keys/codec.ts';
import type { ExpiringKeyView } from '../../../src/client/keys/key-view.ts';
import type { Connection } from '../../../src/client/routing/call-attempt.ts';
import { Calls, type CallsInit } from '../../../src/client/routing/calls.ts';
import type {
  PipelineEvents,
  PipelineStream,
} from '../../../src/client/transport/pipeline-stream.ts';
import type { DescribedCluster, GetResult } from '../../../src/client/transport/responses.ts';
import { errorToWire } from '../../../src/wire/error-status.ts';
import { describedCluster, describedNode } from '../cluster/described-cluster.ts';
import { ringOf } from '../cluster/node-context.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../simulated-time.ts';
import { FakeResponses } from './fake-answers.ts';

/**
 * A fake cluster for client tests, in simulated time. Its nodes follow a script and record their
 * requests. They share one store, so every node sees every write.
 */

/** A call as received by a node. */
type Arrived = PipelineRequest['calls'][number];

/** How a node handles a call: execute it, ignore it, fail it or return a fixed response. */
type Plan = 'answer' | 'silence' | QuorateError | NonNullable<PipelineAnswer['answer']>;

export class FakeCluster {
  readonly time = new SimulatedTime();
  readonly host = new SimulatedHost(this.time);
  readonly nodes: Map<string, FakeNode>;
  /** What was written, in order, as `node key=value`. */
  readonly writes: string[] = [];
  readonly store = new Map<string, string>();
  /** Which nodes the seeds name. */
  seeds: readonly string[];

  constructor(names: readonly string[] = ['a', 'b', 'c', 'd']) {
    this.nodes = new Map(names.map((name) => [name, new FakeNode(name, this)]));
    this.seeds = names.slice(0, 1);
  }

  node(name: string): FakeNode {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  /** A connected client with text values. */
  async connect(
    init: Partial<CallsInit> = {},
  ): Promise<ExpiringKeyView<string> & { calls: Calls }> {
    const calls = this.calls(init);
    await this.time.settle(calls.connect(5_000));
    // Let the client connect to the remaining nodes.
    await this.time.advance(100);
    return Object.assign(this.view(calls), { calls });
  }

  calls(init: Partial<CallsInit> = {}): Calls {
    return new Calls(
      {
        clock: this.host,
        random: new SeededRandom(1),
        seeds: { list: async () => this.seeds.map((name) => ({ address: `${name}:1` })) },
        open: (address) => this.node(address.split(':')[0] ?? '').open(),
      },
      { coordinator: undefined, isPipelining: true, isHedging: true, ...init },
    );
  }

  view(calls: Calls): ExpiringKeyView<string> {
    const init = { codec: text, prefix: '', consistency: 'QUORUM', timeoutMs: 2_000 } as const;
    return new ClientKeyView(calls, init);
  }

  describe(node: FakeNode): DescribedCluster {
    const names = [...this.nodes.keys()];
    const ring = ringOf(...names);
    return describedCluster({
      node: node.name,
      serverId: names.indexOf(node.name) + 1,
      clusterName: node.clusterName,
      status: node.status,
      nodes: names.map((name) =>
        describedNode({ name, version: '1.0.0', tokensOwned: ring.tokensOwned(name) }),
      ),
      tokenRanges: ring.heldRanges().map((range) => {
        return { ...range, next: [], preferenceList: [...range.preferenceList] };
      }),
      ...node.description,
    });
  }
}

export class FakeNode {
  readonly name: string;
  readonly #cluster: FakeCluster;
  readonly #streams = new Set<FakeStream>();
  status: DescribedCluster['status'] = 'ready';
  clusterName = 'quorate';
  /** Overrides fields of its cluster description. */
  description: Partial<DescribedCluster> = {};
  latencyMs = 1;
  /** Service time per call. Calls are processed serially. */
  workMs = 0;
  #busyUntilMs = 0;
  /** Scripted behaviour for the next calls. */
  plans: Plan[] = [];
  /** The behaviour when `plans` is empty. */
  habit: Plan = 'answer';
  /** The calls received, except lists, grouped by message. */
  readonly messages: Arrived[][] = [];
  /** The error for pipelined lists. Like 2.0.0, the node has lists only as streams, which tests can script. */
  pageError = QuorateError.invalid('request', 'no request');
  /** Its lists and watches, which a test answers. */
  readonly lists: FakeResponses<ListRequest, ListResponse>[] = [];
  readonly watches: FakeResponses<WatchRequest, WatchResponse>[] = [];
  /** When false, the node's streams signal backpressure. */
  takesMore = true;
  connections = 0;
  unaryCalls = 0;
  /** What each connection to the node reports as received. */
  receivedBytes = 0;
  /** Delays the node's cluster description until this promise settles. */
  describing: Promise<void> | undefined;
  #isDead = false;
  /** Set while the node is frozen. */
  #frozen: { readonly until: Promise<void>; readonly end: () => void } | undefined;

  constructor(name: string, cluster: FakeCluster) {
    this.name = name;
    this.#cluster = cluster;
  }

  get calls(): readonly Arrived[] {
    return this.messages.flat();
  }

  /** The length of {@link calls}, without copying them. */
  get callCount(): number {
    return this.messages.reduce((sum, { length }) => sum + length, 0);
  }

  /** Simulates a crash: connections break and new ones are refused. */
  kill(): void {
    this.#isDead = true;
    const error = new QuorateError('CONNECTION_FAILED', { reason: 'it broke' });
    for (const stream of this.#streams) stream.end(error);
    for (const answers of [...this.lists, ...this.watches]) answers.fail(error);
  }

  /** Simulates SIGSTOP: the node neither reads nor responds. */
  freeze(): void {
    this.habit = 'silence';
    let end = (): void => undefined;
    const until = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#frozen = { until, end };
  }

  /** Ends a freeze. The calls that arrived during it stay unanswered. */
  thaw(): void {
    this.habit = 'answer';
    this.#frozen?.end();
    this.#frozen = undefined;
  }

  /** Delays the calls that arrive within this time until its end. */
  stall(ms: number): void {
    this.#busyUntilMs = this.#cluster.time.nowMs + ms;
  }

  restart(): void {
    this.#isDead = false;
    this.status = 'ready';
  }

  /** Shuts down gracefully: accepted calls complete, and later ones are never processed. */
  drain(): void {
    this.status = 'draining';
    for (const stream of this.#streams) stream.end(undefined);
  }

  /** Releases backpressure. */
  drained(): void {
    this.takesMore = true;
    for (const stream of this.#streams) stream.events.onDrain();
  }

  open(): Connection {
    this.connections++;
    const streams: FakeStream[] = [];
    const receivedBytes = (): number => this.receivedBytes;
    return {
      get receivedBytes() {
        return receivedBytes();
      },
      connect: async () => {
        if (this.#isDead) throw new QuorateError('CONNECTION_FAILED', { reason: 'refused' });
      },
      describeCluster: async () => {
        if (this.#frozen !== undefined) await this.#frozen.until;
        await this.describing;
        return this.#cluster.describe(this);
      },
      openPipeline: (events) => {
        const stream = new FakeStream(events, (message) => this.#onMessage(stream, message));
        this.#streams.add(stream);
        streams.push(stream);
        return stream;
      },
      call: (_, timeoutMs) => this.#unary(timeoutMs),
      list: (request, signal) => kept(this.lists, new FakeResponses(request, signal)),
      watch: (request, signal) => kept(this.watches, new FakeResponses(request, signal)),
      close: () => {
        for (const stream of streams) this.#streams.delete(stream);
      },
    };
  }

  async #unary(timeoutMs: number): Promise<GetResult & { applied: true }> {
    const plan = this.plans.shift() ?? this.habit;
    const { time } = this.#cluster;
    this.unaryCalls++;
    if (plan === 'silence') {
      await time.sleep(timeoutMs);
      throw new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true });
    }
    if (this.workMs > 0) {
      this.#busyUntilMs = Math.max(this.#busyUntilMs, time.nowMs) + this.workMs;
      await time.sleep(this.#busyUntilMs - time.nowMs);
    }
    if (plan instanceof QuorateError) throw plan;
    return {
      applied: true,
      value: undefined,
      version: 'v',
      writeTimeMs: 0,
      expireTimeMs: undefined,
      explanation: undefined,
    };
  }

  #onMessage(stream: FakeStream, message: Buffer): boolean {
    const { calls } = PipelineRequest.decode(message);
    this.messages.push(calls.filter(({ request }) => request?.$case !== 'list'));
    for (const call of calls) {
      if (call.request?.$case === 'list') {
        const answer = toldBy(this.pageError);
        queueMicrotask(() => stream.answer({ id: call.id, answer }));
        continue;
      }
      const plan = this.plans.shift() ?? this.habit;
      if (plan === 'silence') continue;
      const answer = plan === 'answer' ? this.#do(call) : toldBy(plan);
      const { time } = this.#cluster;
      this.#busyUntilMs = Math.max(this.#busyUntilMs, time.nowMs) + this.workMs;
      time.at(this.#busyUntilMs + this.latencyMs, () => {
        stream.answer({ id: call.id, answer });
      });
    }
    return this.takesMore;
  }

  #do({ request }: Arrived): PipelineAnswer['answer'] {
    const key = keyOf(request);
    const { store, writes } = this.#cluster;
    if (request?.$case === 'put') {
      const value = String(request.value.valueForm?.value);
      store.set(key, value);
      writes.push(`${this.name} ${key}=${value}`);
      return { $case: 'put', value: { ...written, version: `v${writes.length}` } };
    }
    if (request?.$case === 'delete') {
      store.delete(key);
      return { $case: 'delete', value: written };
    }
    const value = store.get(key);
    const valueForm = value === undefined ? undefined : ({ $case: 'value', value } as const);
    const found = { found: value !== undefined, valueForm, expireTime: undefined };
    return { $case: 'get', value: { ...done, ...found } };
  }
}

/** The key of a pipelined call, as text. */
export function keyOf(request: Arrived['request']): string {
  return request?.$case === 'list' ? '' : String(request?.value.keyForm?.value);
}

function kept<Item>(list: Item[], item: Item): Item {
  list.push(item);
  return item;
}

const done = { version: 'v', writeTime: undefined, explanation: undefined };
const written = { ...done, applied: true, current: undefined };

function toldBy(plan: Exclude<Plan, string>): PipelineAnswer['answer'] {
  if (!(plan instanceof QuorateError)) return plan;
  return { $case: 'error', value: Status.decode(errorToWire(plan).details) };
}

class FakeStream implements PipelineStream {
  readonly events: PipelineEvents;
  readonly write: (message: Buffer) => boolean;
  #isOver = false;

  constructor(events: PipelineEvents, write: (message: Buffer) => boolean) {
    this.events = events;
    this.write = write;
  }

  cancel(): void {
    this.#isOver = true;
  }

  end(error: QuorateError | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.events.onEnd(error);
  }

  answer(answer: PipelineAnswer): void {
    if (this.#isOver) return;
    this.events.onMessage(Buffer.from(PipelineResponse.encode({ answers: [answer] }).finish()));
  }
}
