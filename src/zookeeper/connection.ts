/**
 * The interface between a session and its connection to one ZooKeeper server. Implemented by
 * `zookeeper-connection.ts` and by test fakes.
 */
export interface ServerAddress {
  readonly host: string;
  readonly port: number;
}

/** A znode's metadata; 64-bit numbers are bigints. */
export interface Stat {
  /** The transaction that created the znode. Recreating the znode changes it. */
  readonly czxid: bigint;
  /** When the znode was created, in Unix milliseconds by the server's clock. */
  readonly createdMs: number;
  readonly version: number;
  /** The owning session; 0 for a persistent znode. */
  readonly ephemeralOwner: bigint;
}

export type ZnodeMode = 'persistent' | 'ephemeral' | 'ephemeral-sequential';

/** An operation in a transaction. An omitted version matches any version. */
export type ZnodeOperation =
  | {
      readonly kind: 'create';
      readonly path: string;
      readonly data: Uint8Array;
      readonly mode: ZnodeMode;
    }
  | { readonly kind: 'delete'; readonly path: string; readonly version?: number };

/** The credentials for resuming a session. */
export interface SessionCredentials {
  readonly sessionId: bigint;
  readonly password: Buffer;
  /** The last transaction seen; a server that is behind it refuses the connection. */
  readonly lastZxid: bigint;
}

export interface ConnectionRequest {
  readonly server: ServerAddress;
  readonly sessionTimeoutMs: number;
  /** The session to resume; without it, a new one is opened. */
  readonly resume?: SessionCredentials;
}

export interface OpenedSession {
  readonly sessionId: bigint;
  readonly password: Buffer;
  /** The negotiated timeout. */
  readonly sessionTimeoutMs: number;
}

/** Never called from within the client's handlers, nor after `destroy()`. */
export interface ConnectionListener {
  onOpen(opened: OpenedSession): void;
  /** A watch has fired, for a znode or for the list of its children. */
  onChange(kind: ChangeKind, path: string): void;
  /** Called once; nothing is called after it. */
  onEnd(reason: 'ended' | 'expired', detail: string | undefined): void;
}

export type ChangeKind = 'node' | 'children';

/** Calls fail with ZookeeperError only. Watches fire once and end with the connection. */
export interface ZookeeperConnection {
  readonly lastZxid: bigint;
  create(path: string, data: Uint8Array, mode: ZnodeMode): Promise<string>;
  exists(path: string, watch?: boolean): Promise<Stat | undefined>;
  get(path: string, watch: boolean): Promise<{ data: Uint8Array; stat: Stat }>;
  children(path: string, watch: boolean): Promise<readonly string[]>;
  set(path: string, data: Uint8Array, version?: number): Promise<Stat>;
  delete(path: string, version?: number): Promise<void>;
  isWorldWritable(path: string): Promise<boolean>;
  /** Applies all operations or none. */
  multi(operations: readonly ZnodeOperation[]): Promise<void>;
  /** Asks the server to end the session; `onEnd` follows if it does. */
  closeSession(): void;
  /** Closes the connection immediately and fails pending calls. */
  destroy(): void;
}

export type OpenConnection = (
  request: ConnectionRequest,
  listener: ConnectionListener,
) => ZookeeperConnection;
