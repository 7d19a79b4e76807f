import { connect as connectSocket } from 'node:net';
import {
  type ACL,
  type Client,
  type ClientCallback,
  type ClientOperationResult,
  type ClientSocket,
  type ClientStat,
  createClient,
  Permission,
} from 'node-zookeeper-client';
import { asBuffer } from '../base/bytes.ts';
import { systemResolver } from '../runtime/host-resolver.ts';
import {
  accessOf,
  anyVersion,
  describeFailed,
  fromClientStat,
  fromLong,
  toLong,
  toModeNumber,
  toTransaction,
} from './client-values.ts';
import type {
  ConnectionListener,
  ConnectionRequest,
  ServerAddress,
  Stat,
  ZnodeMode,
  ZnodeOperation,
  ZookeeperConnection,
} from './connection.ts';
import { ZookeeperError } from './zookeeper-error.ts';

/**
 * Wraps one node-zookeeper-client object per TCP connection, and works around these library
 * defects:
 *
 * - A partial frame survives a reconnect and corrupts the next handshake. Each connection uses a
 *   new client.
 * - Unknown error codes and events, such as "session moved", throw in the data handler and crash
 *   the process. The wrapper catches them and closes the connection.
 * - Frames in one chunk are handled recursively. The wrapper uses a loop.
 * - Calls that are queued when the session ends never complete. The wrapper fails them.
 * - `close()` throws without a socket and hangs on an unresponsive server. `destroy()` needs
 *   neither.
 * - Transactions treat version 0 as "any version". Versions are set after adding the operation.
 * - Addresses are split at colons, which breaks IPv6. The wrapper opens the socket itself.
 * - 64-bit numbers are Buffers, which `===` cannot compare. They are converted to bigints.
 *
 * The caller enforces timeouts by destroying the connection.
 */
const expiredState = 'EXPIRED';
const connectedState = 'SYNC_CONNECTED';
const connectingNumber = 1;
const sessionExpiredNumber = -112;

/** Opens a TCP connection to a server. */
export type OpenSocket = (server: ServerAddress) => ClientSocket;

const openTcpSocket: OpenSocket = ({ host, port }) =>
  connectSocket({ host, port, noDelay: true, lookup: systemResolver.socketLookup(lookupMsMax) });

/** A slower lookup fails this connection attempt and serves a later one. */
const lookupMsMax = 1_000;

/**
 * Returns a factory of connections backed by the client library.
 *
 * @param openSocket TCP by default; tests inject their own.
 * @param auth `user:password` required to modify the znodes that these connections create. Without
 * it they are world-writable. They are always world-readable.
 */
export function clientConnections(openSocket: OpenSocket = openTcpSocket, auth?: string) {
  return (request: ConnectionRequest, listener: ConnectionListener): ZookeeperConnection =>
    new ClientConnection(openSocket, auth, request, listener);
}

class ClientConnection implements ZookeeperConnection {
  readonly #openSocket: OpenSocket;
  readonly #request: ConnectionRequest;
  readonly #listener: ConnectionListener;
  readonly #client: Client;
  readonly #access: ACL[];
  /** The rejection callbacks of pending calls. */
  readonly #pending = new Set<(error: ZookeeperError) => void>();
  readonly #onNodeEvent = ({ path }: { path: string }) => this.#notifyChange('node', path);
  readonly #onChildrenEvent = ({ path }: { path: string }) => this.#notifyChange('children', path);
  #hasEnded = false;

  constructor(
    openSocket: OpenSocket,
    auth: string | undefined,
    request: ConnectionRequest,
    listener: ConnectionListener,
  ) {
    this.#openSocket = openSocket;
    this.#request = request;
    this.#listener = listener;
    const { resume, sessionTimeoutMs } = request;
    this.#client = createClient('none', {
      sessionTimeout: sessionTimeoutMs,
      retries: 0,
      ...(resume && { sessionId: toLong(resume.sessionId), sessionPassword: resume.password }),
    });
    this.#access = accessOf(auth !== undefined);
    if (auth !== undefined) this.#client.addAuthInfo('digest', Buffer.from(auth));
    this.#takeOverSocket();
    if (resume) this.#client.connectionManager.zxid = toLong(resume.lastZxid);
    this.#client.on('state', (state: { readonly name: string }) => this.#onClientState(state.name));
    this.#client.connect();
  }

  get lastZxid(): bigint {
    return fromLong(this.#client.connectionManager.zxid);
  }

  async create(path: string, data: Uint8Array, mode: ZnodeMode): Promise<string> {
    const [created] = await this.#call<[string]>(
      (done) => this.#client.create(path, asBuffer(data), this.#access, toModeNumber(mode), done),
      () => path,
    );
    return created;
  }

  async exists(path: string, watch = false): Promise<Stat | undefined> {
    const watcher = watch ? this.#onNodeEvent : undefined;
    const [stat] = await this.#call<[ClientStat | null]>(
      (done) => this.#client.exists(path, watcher, done),
      () => path,
    );
    return stat === null ? undefined : fromClientStat(stat);
  }

  async get(path: string, watch: boolean): Promise<{ data: Uint8Array; stat: Stat }> {
    const watcher = watch ? this.#onNodeEvent : undefined;
    const [data, stat] = await this.#call<[Buffer | undefined, ClientStat]>(
      (done) => this.#client.getData(path, watcher, done),
      () => path,
    );
    return { data: data ?? new Uint8Array(), stat: fromClientStat(stat) };
  }

  async children(path: string, watch: boolean): Promise<readonly string[]> {
    const watcher = watch ? this.#onChildrenEvent : undefined;
    const [names] = await this.#call<[string[], ClientStat]>(
      (done) => this.#client.getChildren(path, watcher, done),
      () => path,
    );
    return names;
  }

  async set(path: string, data: Uint8Array, version = anyVersion): Promise<Stat> {
    const [stat] = await this.#call<[ClientStat]>(
      (done) => this.#client.setData(path, asBuffer(data), version, done),
      () => path,
    );
    return fromClientStat(stat);
  }

  async delete(path: string, version = anyVersion): Promise<void> {
    await this.#call<[]>(
      (done) => this.#client.remove(path, version, done),
      () => path,
    );
  }

  async isWorldWritable(path: string): Promise<boolean> {
    const [acls = []] = await this.#call<[ACL[] | undefined, ClientStat]>(
      (done) => this.#client.getACL(path, done),
      () => path,
    );
    return acls.some(({ id, permission }) => id.scheme === 'world' && permission > Permission.READ);
  }

  async multi(operations: readonly ZnodeOperation[]): Promise<void> {
    const transaction = toTransaction(this.#client.transaction(), this.#access, operations);
    await this.#call<[ClientOperationResult[] | undefined]>(
      (done) => transaction.commit(done),
      (results) => describeFailed(operations, results),
    );
  }

  closeSession(): void {
    this.#runGuarded(() => this.#client.close());
  }

  destroy(): void {
    this.#hasEnded = true;
    this.#client.connectionManager.socket?.destroy();
    for (const fail of [...this.#pending]) fail(new ZookeeperError('CONNECTION_LOST'));
  }

  #end(reason: 'ended' | 'expired', detail?: string): void {
    if (this.#hasEnded) return;
    // Notify first, so that handlers of the failed calls see the new state.
    queueMicrotask(() => this.#listener.onEnd(reason, detail));
    this.destroy();
  }

  /** Opens the socket for the client, once, and catches what its handlers throw. */
  #takeOverSocket(): void {
    const manager = this.#client.connectionManager;
    manager.connect = () => {
      if (manager.socket !== undefined) return;
      manager.setState(connectingNumber);
      const socket = this.#openSocket(this.#request.server);
      manager.socket = socket;
      let lastError: string | undefined;
      socket.on('connect', () => this.#runGuarded(() => manager.onSocketConnected()));
      socket.on('drain', () => this.#runGuarded(() => manager.onSocketDrain()));
      socket.on('error', (error) => {
        lastError = error.message;
      });
      socket.on('close', () => {
        this.#runGuarded(() => manager.onSocketClosed());
        this.#end('ended', lastError);
      });
      socket.on('data', (chunk) => this.#runGuarded(() => manager.onSocketData(chunk)));
    };
    // The client calls its own handler for each further frame; this makes it a loop.
    const handle = manager.onSocketData;
    let isInside = false;
    let hasMore = false;
    manager.onSocketData = (chunk) => {
      hasMore = true;
      if (isInside) return;
      isInside = true;
      for (let next = chunk; hasMore && !this.#hasEnded; next = Buffer.alloc(0)) {
        hasMore = false;
        handle.call(manager, next);
      }
      isInside = false;
    };
  }

  /**
   * Runs library code. An exception leaves the client in an unknown state and ends the connection.
   */
  #runGuarded(action: () => void): void {
    if (this.#hasEnded) return;
    try {
      action();
    } catch (error: unknown) {
      const reason = error instanceof Error ? error.message : error;
      // The library does not know this code, with which a server rejects every call of a session.
      if (reason === 'Unknown code: -124') this.#endUnauthenticated();
      else this.#end('ended', `the client threw: ${reason}`);
    }
  }

  #endUnauthenticated(): void {
    const detail = 'the server requires authentication';
    for (const fail of [...this.#pending]) fail(new ZookeeperError('NO_AUTH', detail));
    this.#end('ended', detail);
  }

  #onClientState(name: string): void {
    if (this.#hasEnded) return;
    if (name === expiredState) this.#end('expired');
    if (name !== connectedState) return;
    const opened = {
      sessionId: fromLong(this.#client.getSessionId()),
      password: this.#client.getSessionPassword(),
      sessionTimeoutMs: this.#client.getSessionTimeout(),
    };
    this.#notify(() => this.#listener.onOpen(opened));
  }

  #notifyChange(kind: 'node' | 'children', path: string): void {
    this.#notify(() => this.#listener.onChange(kind, path));
  }

  /** Defers a listener, so that its exceptions are not mistaken for library failures. */
  #notify(action: () => void): void {
    queueMicrotask(() => {
      if (!this.#hasEnded) action();
    });
  }

  #call<Results extends readonly unknown[]>(
    send: (done: ClientCallback<Results>) => void,
    describe: (...results: Results) => string,
  ): Promise<Results> {
    return new Promise((resolve, reject) => {
      const fail = (error: ZookeeperError) => {
        this.#pending.delete(fail);
        reject(error);
      };
      if (this.#hasEnded) return reject(new ZookeeperError('NOT_CONNECTED'));
      this.#pending.add(fail);
      send((error, ...results) => {
        this.#pending.delete(fail);
        if (!error) return resolve(results);
        reject(ZookeeperError.fromNumber(error.code, describe(...results)));
        if (error.code === sessionExpiredNumber) this.#end('expired');
      });
    });
  }
}
