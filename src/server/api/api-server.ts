import { responseQuotaBytesMax } from '../../base/limits.ts';
import type { Clock } from '../../runtime/clock.ts';
import { FollowedFile } from '../../runtime/followed-file.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Random } from '../../runtime/random.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';
import { readTextFile } from '../../runtime/text-file.ts';
import { renewalDueOf } from '../../tls/expiry.ts';
import type { Proof } from '../../tls/proof.ts';
import { endOf } from '../../tls/tls-identity.ts';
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
import { RequestQuota } from './request/request-quota.ts';
import { ResponseQuota } from './request/response-quota.ts';
import type { PortTls } from './request/tls-sockets.ts';
import { WorkerPool, type WorkerPoolComponents } from './workers/worker-pool.ts';

interface ApiServerComponents extends Omit<GrpcServerComponents, 'responseQuota'> {
  readonly random: Random;
  readonly memoryBytes?: number;
}

/** What listens to clients: gRPC and HTTP on one port. */
export class ApiServer {
  readonly #metrics: Metrics;
  readonly #grpc: GrpcServer;
  readonly #front: ClientListener;
  readonly #doors: WorkerPool | undefined;

  constructor(given: ApiServerComponents, { hosts, tls, users, processes = 0 }: ApiServerOptions) {
    const { transportClock: clock, logger, random } = given;
    const responseQuota = new ResponseQuota(clock, {
      bytesMax: memoryBudget(responseQuotaBytesMax, given.memoryBytes),
      cutOff: (peers) => {
        logger.warn('clients were cut off that do not read their answers', {
          clients: peers.size,
          one: [...peers][0],
        });
        this.#front.cutOff(peers);
        this.#doors?.cutOff(peers);
      },
    });
    const audit = new Audit({ clock, logger });
    const guard = new Authorizer({
      users: users && followUsers({ clock, logger }, users, audit),
      audit,
      proofOf: (peer) => this.proofOf(peer),
    });
    const handlers = guard.guarded(given.engine.handlers);
    const metrics = new Metrics(given.clock, given.engine, handlers, () => ({
      connections: this.#front.connections + (this.#doors?.connections ?? 0),
      unreadBytes: responseQuota.bytes,
      refused: responseQuota.refused,
      certificateRenewalMs: tls && renewalDueOf(tls.identity.current),
      certificateEndMs: tls && endOf(tls.identity.current),
    }));
    const components = { ...given, engine: metrics.engine, metrics, responseQuota };
    this.#metrics = metrics;
    this.#grpc = new GrpcServer(components);
    const { server, direct } = this.#grpc;
    const onTunnel: WorkerPoolComponents['onTunnel'] = (socket, client) =>
      this.#front.takePassed(socket, client);
    const parts = { clock, logger, random, tls, methods: direct.methods, onTunnel };
    const doors = processes === 0 ? undefined : new WorkerPool(parts, processes);
    this.#doors = doors;
    const requestQuota = new RequestQuota();
    const onRequest = httpHandler({
      ...components,
      requestQuota,
      guard,
      hosts: new KnownHosts(hosts),
      routes: httpRoutes(components),
    });
    const connectionsMax = openFilesMax() - filesOfEngine;
    this.#front = new ClientListener({
      clock,
      logger,
      server,
      direct,
      onRequest,
      requestQuota,
      connectionsMax,
      tls,
      ...(doors && { handOn: (socket) => doors.take(socket) }),
    });
  }

  /**
   * Listens. @returns the port, which is a free one if 0 was asked for.
   *
   * @throws QuorateError CONFIGURATION if the address cannot be listened on.
   */
  async listen(host: string, port: number): Promise<number> {
    this.#metrics.start();
    await this.#doors?.start();
    const bound = await this.#front.listen(host, port, 'choose another port');
    await this.#doors?.begun();
    return bound;
  }

  /** Serves another gRPC service on the client port. Its handlers must authorize their callers. */
  addService(...service: Parameters<GrpcServer['server']['addService']>): void {
    this.#grpc.server.addService(...service);
  }

  /** What the certificate of the TLS connection from `address:port` proves. */
  proofOf(peer: string): Proof | undefined {
    return this.#front.proofOf(peer) ?? this.#doors?.proofOf(peer);
  }

  /** Stops listening and ends all connections, as the death of the process would. */
  kill(): void {
    this.#metrics.stop();
    this.#doors?.kill();
    this.#front.kill();
  }

  /** Stops listening; open calls have a short grace, then they end. */
  async stop(): Promise<void> {
    this.#metrics.stop();
    this.#grpc.stopPipelines();
    await Promise.all([this.#front.stop(graceMs), this.#doors?.stop(graceMs)]);
  }
}

/** How many files and connections are left to the disk and the other nodes. */
const filesOfEngine = 96;
/** How long open calls may go on after the door is told to stop. */
const graceMs = 3_000;

export interface ApiServerOptions {
  /** The names by which clients reach the node, as {@link KnownHosts} explains. */
  readonly hosts: readonly string[];
  /** Without it, the door speaks no TLS. */
  readonly tls: PortTls | undefined;
  /** Without it, everybody may do everything. */
  readonly users: UsersOptions | undefined;
  /** How many processes speak with the clients; 0 by default: the engine's own does. */
  readonly processes?: number | undefined;
}

/** Who may do what. */
interface UsersOptions {
  /** The users file. */
  readonly path: string;
  /** The name in the certificates of the users. */
  readonly clusterName: string;
}

/** @throws QuorateError CONFIGURATION if the file cannot be used. */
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
