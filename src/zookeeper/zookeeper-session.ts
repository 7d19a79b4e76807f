import { assert } from '../base/assert.ts';
import type {
  ChangeKind,
  ServerAddress,
  Stat,
  ZnodeOperation,
  ZookeeperConnection,
} from './connection.ts';
import {
  type KeeperComponents,
  type SessionChange,
  SessionKeeper,
  type SessionState,
} from './session-keeper.ts';
import { WatchTable, type ZnodeListener } from './watch-table.ts';
import { ZookeeperError } from './zookeeper-error.ts';

/**
 * A ZooKeeper session: calls that always end, state changes, and watches. All paths are relative to
 * the configured root, which is `/`.
 *
 * Calls fail unless the state is `connected`. The client would put them into an unbounded queue and
 * send them when it connects again, perhaps a registration from minutes ago. It would also repeat a
 * create whose answer was lost. Here nothing is sent twice: if the answer to the create of an
 * ephemeral znode is lost, the znode is read, and if this session owns it, the create has
 * succeeded.
 *
 * A watch carries no data, it is a hint to read again. It fires at most once and ends with its
 * connection, so read and watch again on every event, on every `connected`, and from time to time.
 */
export interface SessionOptions {
  readonly servers: readonly ServerAddress[];
  /** The prefix of all paths, such as `/quorate`; may be empty. `ensure('/')` creates it. */
  readonly root: string;
  /** The timeout to ask for; the server may grant another. */
  readonly sessionTimeoutMs: number;
}

export interface ZnodeValue {
  readonly data: Uint8Array;
  readonly stat: Stat;
}

const callsOpenMax = 1_000;
const callShare = 1 / 2;
const unknown: readonly string[] = ['CONNECTION_LOST', 'TIMEOUT'];

export class ZookeeperSession {
  readonly #components: KeeperComponents;
  readonly #keeper: SessionKeeper;
  readonly #root: string;
  readonly #listeners = new Set<(change: SessionChange) => void>();
  readonly #watches = new WatchTable();
  #callsOpen = 0;

  constructor(components: KeeperComponents, options: SessionOptions) {
    assert(/^(\/[^/]+)*$/.test(options.root), 'a root is empty or begins with a slash');
    this.#components = components;
    this.#root = options.root;
    this.#keeper = new SessionKeeper(components, options, {
      onState: (change) => {
        for (const listener of [...this.#listeners]) listener(change);
      },
      onChange: (kind, path) => this.#watches.fire(kind, path),
      onConnectionGone: () => this.#watches.clear(),
    });
  }

  /** Starts to connect; returns at once. */
  start(): void {
    this.#keeper.start();
  }

  /** Ends the session; its ephemeral znodes go at once if ZooKeeper answers within 1 s. */
  stop(): Promise<void> {
    this.#listeners.clear();
    return this.#keeper.stop();
  }

  /** Right even after a pause of this process, before any listener was called. */
  get state(): SessionState {
    return this.#keeper.state;
  }

  /** The id of the session, the `ephemeralOwner` of its znodes; `undefined` if it is lost. */
  get sessionId(): bigint | undefined {
    return this.#keeper.sessionId;
  }

  /** The timeout that the server has granted, or the one to ask for. */
  get sessionTimeoutMs(): number {
    return this.#keeper.sessionTimeoutMs;
  }

  /** @returns a function that removes the listener. */
  onState(listener: (change: SessionChange) => void): () => void {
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
   * Creates a znode that ends with this session. Succeeds also if an earlier call of this session
   * has created it and the answer was lost.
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
   * Creates a znode that ends with this session. Its name is the prefix, 32 random digits, `-` and
   * an increasing number. The random digits identify it if the answer is lost.
   *
   * @returns its path.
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
      const folder = absolute.slice(0, slash) || '/';
      const names = await this.#call((connection) => connection.children(folder, false));
      const name = names.find((candidate) => candidate.startsWith(absolute.slice(slash + 1)));
      if (name === undefined) throw new ZookeeperError(failure?.code ?? 'NO_NODE', prefix, false);
      created = `${absolute.slice(0, slash)}/${name}`;
    }
    return created.slice(this.#root.length);
  }

  /** With `onChange`, also watches the znode, or waits for it to appear. */
  exists(path: string, onChange?: ZnodeListener): Promise<Stat | undefined> {
    const absolute = this.#absolute(path);
    return this.#watched('node', absolute, onChange, (connection) =>
      connection.exists(absolute, onChange !== undefined),
    );
  }

  /** `undefined` if the znode does not exist; then nothing is watched: use {@link exists}. */
  get(path: string, onChange?: ZnodeListener): Promise<ZnodeValue | undefined> {
    const absolute = this.#absolute(path);
    return orUndefined(
      this.#watched('node', absolute, onChange, (connection) =>
        connection.get(absolute, onChange !== undefined),
      ),
    );
  }

  /** The names, in no order; `undefined`, and nothing is watched, if the znode does not exist. */
  children(path: string, onChange?: ZnodeListener): Promise<readonly string[] | undefined> {
    const absolute = this.#absolute(path);
    return orUndefined(
      this.#watched('children', absolute, onChange, (connection) =>
        connection.children(absolute, onChange !== undefined),
      ),
    );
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

  /** All or nothing. @throws ZookeeperError with the code of the first operation that failed. */
  multi(operations: readonly ZnodeOperation[]): Promise<void> {
    const absolute = operations.map((part) => ({ ...part, path: this.#absolute(part.path) }));
    return this.#call((connection) => connection.multi(absolute));
  }

  /**
   * Creates a znode; if the answer is lost, waits until the same session can read what has happened.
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
          forget();
          resolve();
        };
        const timer = this.#components.clock.schedule(this.sessionTimeoutMs * callShare, done);
        const forget = this.onState(done);
      });
    }
    return this.state === 'connected';
  }

  /** Adds the listener before the call, since an event may come in the same turn as the answer. */
  async #watched<T>(
    kind: ChangeKind,
    path: string,
    onChange: ZnodeListener | undefined,
    send: (connection: ZookeeperConnection) => Promise<T>,
  ): Promise<T> {
    if (onChange === undefined) return this.#call(send);
    const forget = this.#watches.add(kind, path, onChange);
    try {
      return await this.#call(send);
    } catch (error: unknown) {
      forget();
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
        // Not at the timeout, since the client holds the call until the answer comes or the
        // connection ends.
        this.#callsOpen--;
        timer.cancel();
      };
      this.#keeper.call(send).finally(done).then(resolve, reject);
    });
  }

  #absolute(path: string): string {
    assert(path.startsWith('/'), 'a path begins with a slash');
    return path === '/' ? this.#root || '/' : `${this.#root}${path}`;
  }
}

async function orUndefined<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error: unknown) {
    if (error instanceof ZookeeperError && error.code === 'NO_NODE') return undefined;
    throw error;
  }
}
