import { assert } from '../base/assert.ts';
import { formatHostPort } from '../model/node-address.ts';
import type {
  ChangeKind,
  ServerAddress,
  Stat,
  ZnodeOperation,
  ZookeeperConnection,
} from './connection.ts';
import { type KeeperComponents, SessionKeeper, type SessionState } from './session-keeper.ts';
import { WatchTable, type ZnodeListener } from './watch-table.ts';
import { ZookeeperError } from './zookeeper-error.ts';

/** Options of a {@link ZookeeperSession}. */
export interface SessionOptions {
  readonly servers: readonly ServerAddress[];
  /** The prefix of all paths, such as `/quorate`; may be empty. `ensure('/')` creates it. */
  readonly root: string;
  /** The requested timeout. The server may negotiate a different one. */
  readonly sessionTimeoutMs: number;
  readonly hasPassword?: boolean;
}

export interface ZnodeValue {
  readonly data: Uint8Array;
  readonly stat: Stat;
}

const callsOpenMax = 1_000;
const callShare = 1 / 2;
const unknown: readonly string[] = ['CONNECTION_LOST', 'TIMEOUT'];

/**
 * A ZooKeeper session with call timeouts, state notifications and watches. Paths are relative to
 * the configured root.
 *
 * Calls fail unless the state is `connected`, and are never retried. The client library would queue
 * them without limit, send them minutes later, and repeat a create whose response was lost. If the
 * response to an ephemeral create is lost, this class reads the znode instead: the create succeeded
 * if this session owns it.
 *
 * A watch carries no data, fires at most once and ends with its connection. Callers must read and
 * watch again on every event, on every `connected`, and periodically.
 */
export class ZookeeperSession {
  /** The shell command with which an operator deletes the root. */
  readonly deleteCommand: string;
  readonly root: string;
  readonly hasPassword: boolean;
  readonly #components: KeeperComponents;
  readonly #keeper: SessionKeeper;
  readonly #listeners = new Set<(state: SessionState) => void>();
  readonly #watches = new WatchTable();
  #callsOpen = 0;

  constructor(components: KeeperComponents, options: SessionOptions) {
    assert(/^(\/[^/]+)*$/.test(options.root), 'a root is empty or begins with a slash');
    this.#components = components;
    this.root = options.root;
    this.hasPassword = options.hasPassword ?? false;
    const [server] = options.servers.map(formatHostPort);
    // One znode per transaction, so that a root which only an administrator may delete is still emptied.
    const command = `deleteall ${this.root} -b 1`;
    this.deleteCommand = options.hasPassword
      ? `printf 'addauth digest USER:PASSWORD\\n${command}\\n' | zkCli.sh -server ${server}`
      : `zkCli.sh -server ${server} ${command}`;
    this.#keeper = new SessionKeeper(components, options, {
      onState: (state) => {
        for (const listener of [...this.#listeners]) listener(state);
      },
      onChange: (kind, path) => this.#watches.fire(kind, path),
      onConnectionGone: () => this.#watches.clear(),
    });
  }

  /** Starts connecting in the background. */
  start(): void {
    this.#keeper.start();
  }

  /**
   * Closes the session. Its ephemeral znodes are deleted at once if ZooKeeper responds within 1 s.
   */
  stop(): Promise<void> {
    this.#listeners.clear();
    return this.#keeper.stop();
  }

  /** Accurate right after a process pause, even before listeners are notified. */
  get state(): SessionState {
    return this.#keeper.state;
  }

  /** The id of the session, the `ephemeralOwner` of its znodes; `undefined` if it is lost. */
  get sessionId(): bigint | undefined {
    return this.#keeper.sessionId;
  }

  /** The negotiated timeout, or the requested one while there is no session. */
  get sessionTimeoutMs(): number {
    return this.#keeper.sessionTimeoutMs;
  }

  /** @returns a function that removes the listener. */
  onState(listener: (state: SessionState) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** @throws ZookeeperError NODE_EXISTS */
  async createPersistent(path: string, data: Uint8Array): Promise<void> {
    await this.#call((connection) => connection.create(this.#absolute(path), data, 'persistent'));
  }

  /** Creates a persistent znode and its parents, the root included, where they do not exist. */
  async ensure(path: string): Promise<void> {
    await this.#ensureAbsolute(this.#absolute(path));
  }

  /** Starts at the deepest znode: ACLs may forbid creating its ancestors, or even calling `exists`. */
  async #ensureAbsolute(path: string): Promise<void> {
    if (path === '' || path === '/') return;
    if ((await this.#call((connection) => connection.exists(path))) !== undefined) return;
    await this.#ensureAbsolute(path.slice(0, path.lastIndexOf('/')));
    try {
      await this.#call((connection) => connection.create(path, new Uint8Array(), 'persistent'));
    } catch (error: unknown) {
      if (!(error instanceof ZookeeperError) || error.code !== 'NODE_EXISTS') throw error;
    }
  }

  /**
   * Creates an ephemeral znode. Also succeeds if this session already owns it, as after a lost
   * response.
   *
   * @throws ZookeeperError NODE_EXISTS if another session owns it; `mayHaveApplied` is exact.
   */
  async createEphemeral(path: string, data: Uint8Array): Promise<Stat> {
    const absolute = this.#absolute(path);
    const failure = await this.#tryCreate((connection) =>
      connection.create(absolute, data, 'ephemeral'),
    );
    const stat = await this.#call((connection) => connection.exists(absolute));
    if (stat !== undefined && stat.ephemeralOwner === this.sessionId) return stat;
    if (stat !== undefined) throw new ZookeeperError('NODE_EXISTS', path);
    throw new ZookeeperError(failure?.code ?? 'NO_NODE', path, false);
  }

  /**
   * Creates an ephemeral sequential znode and returns its path. The name consists of the prefix, 32
   * random hex digits, `-` and the sequence number. The digits identify the znode if the response
   * is lost.
   */
  async createSequential(prefix: string, data: Uint8Array): Promise<string> {
    const { random } = this.#components;
    const digits = [random.uint64(), random.uint64()]
      .map((part) => part.toString(16).padStart(16, '0'))
      .join('');
    const absolute = `${this.#absolute(prefix)}${digits}-`;
    const slash = absolute.lastIndexOf('/');
    let created: string | undefined;
    const failure = await this.#tryCreate(async (connection) => {
      created = await connection.create(absolute, data, 'ephemeral-sequential');
    });
    if (created === undefined) {
      const parent = absolute.slice(0, slash) || '/';
      const names = await this.#call((connection) => connection.children(parent, false));
      const name = names.find((candidate) => candidate.startsWith(absolute.slice(slash + 1)));
      if (name === undefined) throw new ZookeeperError(failure?.code ?? 'NO_NODE', prefix, false);
      created = `${absolute.slice(0, slash)}/${name}`;
    }
    return created.slice(this.root.length);
  }

  /** With `onChange`, also watches the znode, or waits for it to appear. */
  exists(path: string, onChange?: ZnodeListener): Promise<Stat | undefined> {
    const absolute = this.#absolute(path);
    return this.#watched('node', absolute, onChange, (connection) =>
      connection.exists(absolute, onChange !== undefined),
    );
  }

  /**
   * Returns `undefined` and sets no watch if the znode is missing; {@link exists} can watch for it.
   */
  get(path: string, onChange?: ZnodeListener): Promise<ZnodeValue | undefined> {
    const absolute = this.#absolute(path);
    return orUndefined(
      this.#watched('node', absolute, onChange, (connection) =>
        connection.get(absolute, onChange !== undefined),
      ),
    );
  }

  /**
   * Returns the unordered child names. Returns `undefined` and sets no watch if the znode is
   * missing.
   */
  children(path: string, onChange?: ZnodeListener): Promise<readonly string[] | undefined> {
    const absolute = this.#absolute(path);
    return orUndefined(
      this.#watched('children', absolute, onChange, (connection) =>
        connection.children(absolute, onChange !== undefined),
      ),
    );
  }

  isWorldWritable(path: string): Promise<boolean> {
    return this.#call((connection) => connection.isWorldWritable(this.#absolute(path)));
  }

  /** @throws ZookeeperError NO_NODE, or BAD_VERSION if it has another version. */
  set(path: string, data: Uint8Array, version?: number): Promise<Stat> {
    return this.#call((connection) => connection.set(this.#absolute(path), data, version));
  }

  /**
   * @returns whether it existed.
   * @throws ZookeeperError BAD_VERSION, NOT_EMPTY
   */
  async delete(path: string, version?: number): Promise<boolean> {
    const deleted = this.#call(async (connection) => {
      await connection.delete(this.#absolute(path), version);
      return true;
    });
    return (await orUndefined(deleted)) ?? false;
  }

  /**
   * Runs a transaction. @throws ZookeeperError with the code of the first operation that failed.
   */
  multi(operations: readonly ZnodeOperation[]): Promise<void> {
    const absolute = operations.map((part) => ({ ...part, path: this.#absolute(part.path) }));
    return this.#call((connection) => connection.multi(absolute));
  }

  /**
   * Runs a create. If the response is lost, waits for the session to reconnect, so that the caller
   * can read the outcome.
   *
   * @returns the error, unless the create is known to have succeeded.
   */
  async #tryCreate(
    create: (connection: ZookeeperConnection) => Promise<unknown>,
  ): Promise<ZookeeperError | undefined> {
    try {
      await this.#call(create);
      return undefined;
    } catch (error: unknown) {
      if (!(error instanceof ZookeeperError)) throw error;
      if (error.code === 'NODE_EXISTS') return error;
      const isKnown = !unknown.includes(error.code) || !(await this.#isConnectedAgain());
      if (isKnown) throw error;
      return error;
    }
  }

  /** Waits for the session to connect. @returns `false` if it is lost, or time is up. */
  async #isConnectedAgain(): Promise<boolean> {
    if (this.state === 'suspended') {
      await new Promise<void>((resolve) => {
        const done = () => {
          timer.cancel();
          unsubscribe();
          resolve();
        };
        const timer = this.#components.clock.schedule(this.sessionTimeoutMs * callShare, done);
        const unsubscribe = this.onState(done);
      });
    }
    return this.state === 'connected';
  }

  /** Adds the listener before the call, because an event can arrive together with the response. */
  async #watched<T>(
    kind: ChangeKind,
    path: string,
    onChange: ZnodeListener | undefined,
    send: (connection: ZookeeperConnection) => Promise<T>,
  ): Promise<T> {
    if (onChange === undefined) return this.#call(send);
    const unsubscribe = this.#watches.add(kind, path, onChange);
    try {
      return await this.#call(send);
    } catch (error: unknown) {
      unsubscribe();
      throw error;
    }
  }

  #call<T>(send: (connection: ZookeeperConnection) => Promise<T>): Promise<T> {
    if (this.state !== 'connected') return Promise.reject(new ZookeeperError('NOT_CONNECTED'));
    if (this.#callsOpen >= callsOpenMax) return Promise.reject(new ZookeeperError('OVERLOADED'));
    this.#callsOpen++;
    return new Promise((resolve, reject) => {
      const timer = this.#components.clock.schedule(this.sessionTimeoutMs * callShare, () =>
        reject(new ZookeeperError('TIMEOUT')),
      );
      const done = () => {
        // A timed-out call still counts: the library holds it until a response or a disconnect.
        this.#callsOpen--;
        timer.cancel();
      };
      this.#keeper.call(send).finally(done).then(resolve, reject);
    });
  }

  #absolute(path: string): string {
    assert(path.startsWith('/'), 'a path begins with a slash');
    return path === '/' ? this.root || '/' : `${this.root}${path}`;
  }
}

async function orUndefined<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response;
  } catch (error: unknown) {
    if (error instanceof ZookeeperError && error.code === 'NO_NODE') return undefined;
    throw error;
  }
}
