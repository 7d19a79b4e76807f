import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { bytesToMapKey, compareBytes, mapKeyToBytes } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { holds } from '../../../src/model/condition.ts';
import { isWithin } from '../../../src/model/key-range.ts';
import { PackedRecord } from '../../../src/model/packed-records.ts';
import type { ListPart, ListQuery } from '../../../src/model/range-request.ts';
import type { CallContext, ConditionalResult, KeyRequest } from '../../../src/model/request.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { type HttpHandler, httpHandler } from '../../../src/server/api/http/core/http-handler.ts';
import { KnownHosts } from '../../../src/server/api/http/core/known-hosts.ts';
import type { Route } from '../../../src/server/api/http/core/route.ts';
import { httpRoutes } from '../../../src/server/api/http/routes/routes.ts';
import { ClientPacer } from '../../../src/server/api/request/client-pacer.ts';
import type {
  EngineService,
  EngineStats,
  Handlers,
} from '../../../src/server/api/request/engine.ts';
import { RequestQuota } from '../../../src/server/api/request/request-quota.ts';
import { ResponseQuota } from '../../../src/server/api/request/response-quota.ts';
import { withJsonAsText } from '../../../src/server/handlers/key-handlers.ts';
import type { KeyResult } from '../../../src/wire/codecs/result-codec.ts';

/** An in-memory engine without replication. */
export class SingleReplicaEngine implements EngineService {
  readonly node = 'replica0';
  readonly health = { isReady: true, isMembershipCurrent: true };
  readonly records = new Map<string, VersionedValue>();
  /** The requests for keys so far, with their contexts. */
  readonly asked: (KeyRequest & CallContext)[] = [];
  /** Overrides the engine's request handling. */
  instead: ((request: KeyRequest & CallContext) => Promise<never>) | undefined;
  #writes = 0n;

  get handlers(): Handlers {
    const answer = async (request: KeyRequest, context: CallContext) => {
      const whole = { ...request, ...context };
      this.asked.push(whole);
      await this.instead?.(whole);
      return this.#answer(request);
    };
    const unimplemented = (): never => {
      throw new QuorateError('UNIMPLEMENTED');
    };
    return {
      get: answer,
      put: answer,
      delete: answer,
      increment: unimplemented,
      expire: (request, context) => answer(request, context) as Promise<ConditionalResult>,
      list: (query) => this.#list(query),
      watch: async function* ({ position = Buffer.of(0) }) {
        const [count = 0] = position;
        const key = Buffer.from(`change ${count + 1}`);
        const changes = [{ key, record: undefined, expireTimeMs: undefined }];
        yield { changes, position: Buffer.of(count + 1), isCurrent: true, isRestart: false };
      },
      listEntries: function* () {
        yield { entries: [], nextPageToken: Buffer.from('next') };
        throw new QuorateError('DISK_FULL');
      },
      transact: unimplemented,
      acquire: unimplemented,
      renew: unimplemented,
      release: unimplemented,
      describeCluster: unimplemented,
      locateKey: unimplemented,
      listHints: unimplemented,
      dropHints: unimplemented,
      snapshot: unimplemented,
      exportEntries: unimplemented,
      changeRing: unimplemented,
      importEntries: unimplemented,
      sampleTraffic: unimplemented,
    };
  }

  onHealth(): void {}

  unavailability(): undefined {
    return undefined;
  }

  relativeUnavailability(): undefined {
    return undefined;
  }

  exchangeActivity(): readonly [] {
    return [];
  }

  async stats(): Promise<EngineStats> {
    const counts = {
      requestsInFlight: 0,
      watches: 0,
      writeBacks: 0,
      readRepairs: 0,
      droppedReadRepairs: { repair: 0, comparison: 0 },
      lostBacklogs: 0,
      transactions: { intents: 0, restarts: 0, recovered: 0, blockedMs: 0 },
    };
    return { ...counts, takesWrites: true, disk: undefined };
  }

  *#list({ range, limit, isKeysOnly, isReverse }: ListQuery): Iterable<ListPart> {
    const keyed = [...this.records].map(([at, record]) => ({ key: mapKeyToBytes(at), record }));
    const found = keyed
      .filter(({ key }) => isWithin(key, range))
      .sort((left, right) => compareBytes(left.key, right.key) * (isReverse ? -1 : 1));
    const entries = found.map((each) => PackedRecord.of(each));
    yield { entries: entries.slice(0, limit), isKeysOnly };
  }

  #answer(request: KeyRequest): KeyResult {
    const explanation = undefined;
    const at = bytesToMapKey(request.key);
    if (request.kind === 'get') {
      const read = { record: this.records.get(at), expireTimeMs: undefined, explanation };
      return request.isJsonAsText ? withJsonAsText(read) : read;
    }
    if (request.kind === 'expire') {
      // This engine stores no TTLs, so it only reports whether the key exists.
      const record = this.records.get(at);
      if (record?.value !== undefined) return { isApplied: true, record, explanation };
      return { isApplied: false, current: { record, expireTimeMs: undefined, explanation } };
    }
    const version = { clock: ++this.#writes, node: this.node };
    if (!('change' in request)) {
      this.records.set(at, { version, value: request.value });
      return { version, explanation };
    }
    const { change } = request;
    const there = this.records.get(at);
    if (change.kind === 'add') throw new Error('this engine cannot add');
    if (!holds(change.condition, there?.version, there, 0)) {
      const current = { record: there, expireTimeMs: undefined, explanation };
      return { isApplied: false, current };
    }
    const record = { version, value: change.value };
    this.records.set(at, record);
    return { isApplied: true, record, explanation };
  }
}

const noMetrics = { text: async () => '', activity: { samplesAfter: () => [] } };

/** A standalone HTTP API server on a local port, backed by a single-replica engine. */
export class HttpTestServer {
  readonly engine = new SingleReplicaEngine();
  readonly responseQuota = new ResponseQuota(new SystemClock(), { cutOff: () => undefined });
  readonly #server = createServer();
  #port = 0;
  /** How many requests were read. */
  requests = 0;

  /** @param more routes that extend or override the standard ones. */
  handler(more: readonly Route[], requestQuota = new RequestQuota()): HttpHandler {
    const logger = silentLogger;
    const components = {
      engine: this.engine,
      logger,
      metrics: noMetrics,
      joinError: () => undefined,
    };
    return httpHandler({
      logger,
      transportClock: new SystemClock(),
      requestQuota,
      responseQuota: this.responseQuota,
      pacer: new ClientPacer(new SystemClock()),
      guard: { requireUser: () => undefined, isDraining: () => false },
      hosts: new KnownHosts(['node0.example', 'shop.example']),
      routes: [...more, ...httpRoutes(components)],
    });
  }

  async start(more: readonly Route[] = []): Promise<void> {
    const handler = this.handler(more);
    for (const event of ['request', 'checkContinue']) this.#server.on(event, handler);
    this.#server.on('request', () => this.requests++);
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, 'close');
  }

  get address(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  fetch(path: string, init?: RequestInit): Promise<Response> {
    return fetch(`${this.address}${path}`, init);
  }

  /** Sends raw bytes and returns everything received until the connection closes. */
  async send(...parts: readonly (string | Uint8Array)[]): Promise<string> {
    const socket = connect(this.#port, '127.0.0.1');
    for (const part of parts) socket.write(part);
    return text(socket);
  }

  /** Opens a connection and sends the beginning of a request. */
  open(beginning: string) {
    const socket = connect(this.#port, '127.0.0.1');
    socket.write(beginning);
    return socket;
  }
}
