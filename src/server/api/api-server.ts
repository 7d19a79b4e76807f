import { responseQuotaBytesMax } from '../../base/limits.ts';
import type { Clock } from '../../runtime/clock.ts';
import { FollowedFile } from '../../runtime/followed-file.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Random } from '../../runtime/random.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';
import { readTextFile } from '../../runtime/text-file.ts';
import { renewalDueOf } from '../../tls/expiry.ts';
import type { Proof } from '../../tls/proof.ts';
import { chainExpiryMs } from '../../tls/tls-identity.ts';
import { parseUsers } from '../config/users-file.ts';
import { openFilesMax } from '../process/open-files.ts';
import { Audit } from './auth/audit.ts';
import { Authorizer } from './auth/authorizer.ts';
import { Users } from './auth/users.ts';
import { ClientListener } from './client-listener.ts';
import { GrpcServer, type GrpcServerComponents } from './grpc/grpc-server.ts';
import { httpHandler } from './http/core/http-handler.ts';
import { KnownHosts } from './http/core/known-hosts.ts';
import { httpRoutes } from './http/routes/routes.ts';
import { Metrics } from './metrics/metrics.ts';
import { ClientPacer } from './request/client-pacer.ts';
import { cutOff } from './request/cut-off.ts';
import { preemptStalled } from './request/preempt-stalled.ts';
import { type JoinError, rejectUntilJoined } from './request/reject-until-joined.ts';
import { RequestQuota } from './request/request-quota.ts';
import { ResponseQuota } from './request/response-quota.ts';
import type { PortTls } from './request/tls-sockets.ts';
import { WaiterStreams } from './request/waiter-streams.ts';
import { WorkerPool, type WorkerPoolComponents } from './workers/worker-pool.ts';

interface ApiServerComponents extends Omit<GrpcServerComponents, 'responseQuota' | 'pacer'> {
  readonly random: Random;
  readonly joinError: JoinError;
  readonly memoryBytes?: number;
}

/**
 * A node's client API: gRPC and HTTP on one port. Every protocol calls the same chain of handlers
 * (metrics, authorization, engine) and shares the same request and response memory quotas.
 */
export class ApiServer {
  readonly #metrics: Metrics;
  readonly #grpc: GrpcServer;
  readonly #listener: ClientListener;
  readonly #workers: WorkerPool | undefined;

  constructor(given: ApiServerComponents, { hosts, tls, users, processes = 0 }: ApiServerOptions) {
    const { transportClock: clock, logger, random } = given;
    const disconnect = (peers: ReadonlySet<string>) => {
      this.#listener.cutOff(peers);
      this.#workers?.cutOff(peers);
    };
    const responseBytesMax = memoryBudget(responseQuotaBytesMax, given.memoryBytes);
    const responseQuota = new ResponseQuota(clock, {
      bytesMax: responseBytesMax,
      cutOff: (clients) => cutOff({ clock, logger, disconnect }, clients),
    });
    const audit = new Audit({ clock, logger });
    const guard = new Authorizer({
      users: users && followUsers({ clock, logger }, users, audit),
      audit,
      proofOf: (peer) => this.proofOf(peer),
    });
    const pacer = new ClientPacer(clock);
    const paced = preemptStalled(clock, pacer.paceResults(given.engine.handlers));
    const waiterStreams = new WaiterStreams();
    const handlers = guard.guarded(
      rejectUntilJoined(waiterStreams.counting(paced), given.joinError),
    );
    const metrics = new Metrics(given.clock, given.engine, handlers, () => ({
      connections: this.#listener.connections + (this.#workers?.connections ?? 0),
      unreadBytes: responseQuota.bytes,
      refused: responseQuota.refused,
      certificateRenewalMs: tls && renewalDueOf(tls.identity.current),
      certificateExpiryMs: tls && chainExpiryMs(tls.identity.current),
    }));
    const components = { ...given, engine: metrics.engine, metrics, responseQuota, pacer };
    this.#metrics = metrics;
    this.#grpc = new GrpcServer(components);
    const { server, direct, callStreams } = this.#grpc;
    const onTunnel: WorkerPoolComponents['onTunnel'] = (socket, client) =>
      this.#listener.acceptTunnel(socket, client);
    const parts = {
      clock,
      logger,
      random,
      tls,
      methods: direct.methods,
      onTunnel,
      responseBytesMax,
    };
    const workers = processes === 0 ? undefined : new WorkerPool(parts, processes);
    this.#workers = workers;
    const requestQuota = new RequestQuota();
    const onRequest = httpHandler({
      ...components,
      requestQuota,
      guard,
      hosts: new KnownHosts(hosts),
      routes: httpRoutes(components),
    });
    const connectionsMax = openFilesMax() - reservedFiles;
    this.#listener = new ClientListener({
      clock,
      logger,
      server,
      direct,
      callStreams,
      waiterStreams,
      onRequest,
      requestQuota,
      connectionsMax,
      tls,
      ...(workers && { passToWorker: (socket) => workers.take(socket) }),
    });
  }

  /**
   * Returns the bound port, which the system chooses if `port` is 0.
   *
   * @throws QuorateError CONFIGURATION if the address cannot be bound.
   */
  async listen(host: string, port: number): Promise<number> {
    this.#metrics.start();
    await this.#workers?.start();
    const bound = await this.#listener.listen(host, port, 'choose another port');
    await this.#workers?.begun();
    return bound;
  }

  /** Serves another gRPC service on the client port. Its handlers must authorize their callers. */
  addService(...service: Parameters<GrpcServer['server']['addService']>): void {
    this.#grpc.server.addService(...service);
  }

  /** The certificate verification result of the TLS connection from `address:port`. */
  proofOf(peer: string): Proof | undefined {
    return this.#listener.proofOf(peer) ?? this.#workers?.proofOf(peer);
  }

  /** Closes the port and all connections immediately, as a crash would. */
  kill(): void {
    this.#metrics.stop();
    this.#workers?.kill();
    this.#listener.kill();
  }

  /** Stops listening and gives open calls a grace period to finish. */
  async stop(): Promise<void> {
    this.#metrics.stop();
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
  readonly users: UsersOptions | undefined;
  /** Number of worker processes. With 0, the default, the main process serves clients. */
  readonly processes?: number | undefined;
}

interface UsersOptions {
  /** The users file. */
  readonly path: string;
  /** The cluster name that user certificates must contain. */
  readonly clusterName: string;
}

/** Loads the users file and reloads it on change. @throws QuorateError CONFIGURATION */
function followUsers(
  components: { readonly clock: Clock; readonly logger: Logger },
  { path, clusterName }: UsersOptions,
  audit: Audit,
): FollowedFile<Users> {
  const warn = (reason: string) =>
    components.logger.warn('suspicious line in the users file', { reason });
  return new FollowedFile<Users>(components, [path], (previous) => {
    const users = new Users(parseUsers(readTextFile(path), path, warn), clusterName);
    if (previous !== undefined) audit.usersChanged(users.changesSince(previous));
    return users;
  });
}
