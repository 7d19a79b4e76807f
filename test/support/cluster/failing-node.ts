/** A real node whose client port can fail a call after the call's first write has taken effect. */
import { mock } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { silentLogger as logger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { ApiServer } from '../../../src/server/api/api-server.ts';
import { ClientPacer } from '../../../src/server/api/request/client-pacer.ts';
import { type Handlers, wrapHandlers } from '../../../src/server/api/request/engine.ts';
import { NodeEngineService } from '../../../src/server/handlers/engine-service.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { TrafficSampler } from '../../../src/server/traffic/traffic-sampler.ts';
import { freePorts, temporaryFolder } from '../processes.ts';

/** What happens after the first write. The node refuses all later requests in any case. */
export interface Fault {
  /** Thrown by the engine's handler instead of its response. */
  readonly inHandler?: Error;
  /** Thrown by a layer of the API server that the response passes. */
  readonly inLayer?: Error;
}

type AfterCall = (response: { readonly isApplied?: boolean }) => void;

const host = '127.0.0.1';

export class FailingNode {
  readonly address: string;
  /** The address of a second API server, whose clients are served by a worker process. */
  readonly workerAddress: string;
  /** The node's handlers, without faults. */
  readonly handlers: Handlers;
  #armed: { readonly fault: Fault; readonly key: string; isStarted: boolean } | undefined;
  #writes = 0;

  private constructor(handlers: Handlers, port: number, workerPort: number) {
    this.handlers = handlers;
    this.address = `${host}:${port}`;
    this.workerAddress = `${host}:${workerPort}`;
  }

  static async start(): Promise<{ node: FailingNode; stop: () => Promise<void> }> {
    const folder = temporaryFolder();
    const [port = 0, workerPort = 0] = await freePorts(2);
    const report = mock.method(NodeEngineService.prototype, 'report');
    // The node advertises the failing port, so that typed clients use it.
    const replicas = [{ name: 'replica0', host, port, peerPort: 0 }];
    const own = { node: 'replica0', host, port: 0, peerPort: 0, dataDirectory: folder.path };
    const real = await QuorateNode.open({ logger }, { ...own, replicas, mode: 'BOTH' });
    await real.start();
    const service = report.mock.calls[0]?.this as NodeEngineService;
    report.mock.restore();
    const node = new FailingNode(service.handlers, port, workerPort);
    const servers = [node.#createServer(service, 0), node.#createServer(service, 1)];
    await Promise.all([servers[0]?.listen(host, port), servers[1]?.listen(host, workerPort)]);
    const stop = async () => {
      for (const server of servers) server.kill();
      await real.kill();
      folder.remove();
    };
    return { node, stop };
  }

  /**
   * Makes a call while the fault applies to its first write.
   *
   * @param key part of every key that the call writes. Cleanups of earlier calls are unaffected.
   * @returns the call's result, and the number of writes that took effect.
   */
  async during<Result>(fault: Fault, key: string, call: () => Promise<Result>) {
    this.#armed = { fault, key, isStarted: false };
    this.#writes = 0;
    try {
      return { result: await call(), writes: this.#writes };
    } finally {
      this.#armed = undefined;
    }
  }

  #createServer(service: NodeEngineService, processes: number): ApiServer {
    const handlers = aroundCalls(service.handlers, (request, isWrite) =>
      this.#admit(request, isWrite),
    );
    const failInLayer = (_: object, isWrite: boolean) => () => {
      const error = this.#armed?.fault.inLayer;
      if (isWrite && error !== undefined) throw error;
    };
    const layer = mock.method(ClientPacer.prototype, 'paceResults', (inner: Handlers) =>
      aroundCalls(inner, failInLayer),
    );
    const clock = new SystemClock();
    const engine = new Proxy(service, {
      get: (target, name) => {
        const member = name === 'handlers' ? handlers : Reflect.get(target, name);
        return typeof member === 'function' ? member.bind(target) : member;
      },
    });
    const components = { clock, transportClock: clock, logger, random: new SystemRandom(), engine };
    const server = new ApiServer(
      { ...components, traffic: new TrafficSampler(clock), joinError: () => undefined },
      { hosts: [], tls: undefined, users: undefined, processes },
    );
    layer.mock.restore();
    return server;
  }

  #admit({ key }: { key?: Uint8Array }, isWrite: boolean): AfterCall | undefined {
    const armed = this.#armed;
    if (armed === undefined || (key && !Buffer.from(key).includes(armed.key))) return undefined;
    if (armed.isStarted) throw new QuorateError('PERMISSION_DENIED', { mayHaveApplied: false });
    if (!isWrite) return undefined;
    armed.isStarted = true;
    return (response) => {
      if (response.isApplied !== false) this.#writes++;
      if (armed.fault.inHandler !== undefined) throw armed.fault.inHandler;
    };
  }
}

/** Calls `before` ahead of every call, and its result ahead of every response. */
function aroundCalls(
  handlers: Handlers,
  before: (request: object, isWrite: boolean) => AfterCall | undefined,
): Handlers {
  return wrapHandlers(handlers, {
    unary:
      (handle, { isWrite }) =>
      async (request, context) => {
        const after = before(request, isWrite);
        const response = await handle(request, context);
        after?.(response as object);
        return response;
      },
    stream: (handle, { isWrite }) =>
      async function* (request, context) {
        const after = before(request, isWrite);
        for await (const response of handle(request, context)) {
          after?.(response as object);
          yield response;
        }
      },
  });
}
