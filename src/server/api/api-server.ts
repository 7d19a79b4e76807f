import { type CapacityLimits, capacityOf } from '../../base/capacity-limits.ts';
import type { KeySpelling } from '../../model/key-bytes.ts';
import type { Random } from '../../runtime/random.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';
import { renewalDueOf } from '../../tls/expiry.ts';
import { chainExpiryMs } from '../../tls/tls-identity.ts';
import { openFilesMax } from '../process/open-files.ts';
import type { OverloadCause, OverloadListener } from '../status/recent-refusals.ts';
import { Audit } from './auth/audit.ts';
import { Authorizer } from './auth/authorizer.ts';
import type { UsersView } from './auth/users.ts';
import { ClientListener } from './client-listener.ts';
import type { CallStreams } from './grpc/call-streams.ts';
import { GrpcServer, type GrpcServerComponents } from './grpc/grpc-server.ts';
import { handlerChain } from './handler-chain.ts';
import { httpHandler } from './http/core/http-handler.ts';
import { KnownHosts } from './http/core/known-hosts.ts';
import { httpRoutes } from './http/routes/routes.ts';
import type { AddressCheck } from './listening-sockets.ts';
import { Metrics } from './metrics/metrics.ts';
import { ClientPacer } from './request/client-pacer.ts';
import { cutOff } from './request/cut-off.ts';
import type { TrafficRecorder } from './request/record-traffic.ts';
import type { JoinError } from './request/reject-until-joined.ts';
import { RequestQuota } from './request/request-quota.ts';
import { ResponseQuota } from './request/response-quota.ts';
import type { PortTls } from './request/tls-sockets.ts';
import { WaiterStreams } from './request/waiter-streams.ts';
import { WorkerPool, type WorkerPoolComponents } from './workers/worker-pool.ts';

interface ApiServerComponents extends Omit<GrpcServerComponents, 'responseQuota' | 'pacer'> {
  readonly random: Random;
  readonly joinError: JoinError;
  readonly traffic: TrafficRecorder;
  readonly memoryBytes?: number;
  readonly capacity?: CapacityLimits;
}

/**
 * A node's client API: gRPC and HTTP on one port. Every protocol calls the same chain of handlers and
 * shares the same request and response memory quotas.
 *
 * A call passes through {@link Metrics} and {@link handlerChain}. It then reaches the **engine**, the
 * part of the node that executes requests.
 */
export class ApiServer {
  readonly #metrics: Metrics;
  readonly #guard: Authorizer;
  readonly #grpc: GrpcServer;
  readonly #listener: ClientListener;
  readonly #workers: WorkerPool | undefined;
  readonly #overloads = new Map<OverloadCause, number>();

  constructor(given: ApiServerComponents, options: ApiServerOptions) {
    const { hosts, tls, processes = 0 } = options;
    const { transportClock: clock, logger, random, traffic, joinError } = given;
    const onOverload = this.#countingOverloads(options);
    const capacity = capacityOf(given);
    const responseBytesMax = memoryBudget(capacity.responseQuotaBytesMax, given.memoryBytes);
    const responseQuota = new ResponseQuota(clock, {
      bytesMax: responseBytesMax,
      onOverload,
      cutOff: (clients) => cutOff({ clock, logger }, clients),
    });
    const guard = this.#createAuthorizer(given, options);
    this.#guard = guard;
    const pacer = new ClientPacer(clock, onOverload, capacity);
    const waiterStreams = new WaiterStreams();
    const handlers = handlerChain(
      { clock, traffic, guard, joinError, waiterStreams, pacer },
      given.engine.handlers,
    );
    const metrics = new Metrics(given.clock, given.engine, handlers, () => ({
      connections: this.#listener.connections + (this.#workers?.connections ?? 0),
      unreadBytes: responseQuota.bytes,
      refused: responseQuota.refused,
      overloads: this.#overloads,
      droppedLogLines: logger.droppedLines,
      certificateRenewalMs: tls && renewalDueOf(tls.identity.current),
      certificateExpiryMs: tls && chainExpiryMs(tls.identity.current),
    }));
    const components = { ...given, engine: metrics.engine, metrics, responseQuota, pacer };
    this.#metrics = metrics;
    this.#grpc = new GrpcServer(components);
    const { server, direct, callStreams } = this.#grpc;
    const onTunnel: WorkerPoolComponents['onTunnel'] = (...tunnel) =>
      this.#listener.acceptTunnel(...tunnel);
    const common = { clock, logger, tls, onOverload };
    const parts = { ...common, random, methods: direct.methods, onTunnel, responseBytesMax };
    const workers = processes === 0 ? undefined : new WorkerPool(parts, processes);
    this.#workers = workers;
    const requestQuota = new RequestQuota(onOverload, capacity);
    const onRequest = httpHandler({
      ...components,
      requestQuota,
      guard,
      hosts: new KnownHosts(hosts),
      routes: httpRoutes(components),
    });
    const connectionsMax = openFilesMax() - reservedFiles;
    this.#listener = new ClientListener({
      ...common,
      server,
      direct,
      callStreams,
      waiterStreams,
      onRequest,
      requestQuota,
      connectionsMax,
      ...(workers && { passToWorker: (socket) => workers.take(socket) }),
    });
  }

  #createAuthorizer(
    { transportClock: clock, logger }: ApiServerComponents,
    { users, auditedPrefixes }: ApiServerOptions,
  ): Authorizer {
    return new Authorizer({
      clock,
      users,
      auditedPrefixes,
      audit: new Audit({ clock, logger }),
      drain: (connection) => {
        this.#grpc.drainPipelines(connection);
        connection.drain();
      },
    });
  }

  #countingOverloads({ onOverload }: ApiServerOptions): OverloadListener {
    return (cause, count = 1) => {
      this.#overloads.set(cause, (this.#overloads.get(cause) ?? 0) + count);
      onOverload?.(cause, count);
    };
  }

  /**
   * Returns the bound port, which the system chooses if `port` is 0.
   *
   * @throws QuorateError CONFIGURATION if the address cannot be bound.
   */
  async listen(host: string, port: number, check?: AddressCheck): Promise<number> {
    this.#metrics.activity.start();
    this.#guard.start();
    await this.#workers?.start();
    const bound = await this.#listener.listen(host, port, 'choose another port', check);
    await this.#workers?.begun();
    return bound;
  }

  /** Serves another gRPC service on the client port. Its handlers must authorize their callers. */
  addService(...service: Parameters<GrpcServer['server']['addService']>): void {
    this.#grpc.server.addService(...service);
  }

  /** Identifies the callers of a service that was added with {@link addService}. */
  get callStreams(): CallStreams {
    return this.#grpc.callStreams;
  }

  /** Warnings about client certificates in use that need renewal. */
  certificateWarnings(): readonly string[] {
    return this.#guard.certificateWarnings();
  }

  /** Closes the port and all connections immediately, as a crash would. */
  kill(): void {
    this.#metrics.activity.stop();
    this.#guard.stop();
    this.#workers?.kill();
    this.#listener.kill();
  }

  /** Stops listening and gives open calls a grace period to finish. */
  async stop(): Promise<void> {
    this.#metrics.activity.stop();
    this.#guard.stop();
    this.#grpc.stopPipelines();
    await Promise.all([this.#listener.stop(graceMs), this.#workers?.stop(graceMs)]);
  }
}

/** File descriptors reserved for storage and peer connections. */
const reservedFiles = 96;
/** How long open calls may continue after `stop`. */
const graceMs = 3_000;

export interface ApiServerOptions {
  /** Accepted values of the `Host` header; see {@link KnownHosts}. */
  readonly hosts: readonly string[];
  /** `undefined` disables TLS. */
  readonly tls: PortTls | undefined;
  /** `undefined` disables authentication and authorization. */
  readonly users: UsersView | undefined;
  /** Writes of keys under these prefixes are audited. */
  readonly auditedPrefixes?: readonly KeySpelling[] | undefined;
  readonly onOverload?: OverloadListener;
  /** Number of worker processes. With 0, the default, the main process serves clients. */
  readonly processes?: number | undefined;
}
