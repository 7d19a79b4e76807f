import { assert } from '../base/assert.ts';
import { reached } from '../base/rare-paths.ts';
import type { Clock, Timer } from '../runtime/clock.ts';
import { ConnectFailureLog } from '../runtime/connect-failure-log.ts';
import type { LogData, Logger } from '../runtime/logger.ts';
import type { Random } from '../runtime/random.ts';
import type {
  ChangeKind,
  OpenConnection,
  OpenedSession,
  ServerAddress,
  SessionCredentials,
  ZookeeperConnection,
} from './connection.ts';
import { ServerRotation } from './server-rotation.ts';
import { SessionValidity } from './session-validity.ts';
import { ZookeeperError } from './zookeeper-error.ts';

/** `suspended` means that the session may still be alive; `lost` that it has been abandoned. */
export type SessionState = 'connected' | 'suspended' | 'lost';

export interface KeeperComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly connect: OpenConnection;
}

export interface KeeperOptions {
  readonly servers: readonly ServerAddress[];
  readonly sessionTimeoutMs: number;
}

export interface KeeperListener {
  /** Also called when a new session replaces a connected one. */
  onState(state: SessionState): void;
  onChange(kind: ChangeKind, path: string): void;
  /** A connection has ended, and all its watches with it. */
  onConnectionGone(): void;
}

const tickShare = 1 / 8;
const probeShare = 1 / 4;
const attemptShare = 1 / 2;
const attemptMsMin = 250;
/** After a connection that lasted this long, the next attempt is made at once. */
const stableConnectionMs = 2_000;
const closeMsMax = 1_000;

/**
 * Keeps a ZooKeeper session alive across connections and tracks whether it can be trusted. The
 * client library does neither: it ignores missing ping responses, waits forever on an unresponsive
 * server, and is unusable after its session expires.
 *
 * Each connection therefore uses a new client object with one server, a timeout, and the
 * credentials of the session to resume. A cheap read every quarter of the session timeout extends its
 * SessionValidity. The session is `suspended` while that is doubtful, and `lost` once it is over. A
 * lost session is never resumed, although the server may retain it and its ephemeral znodes for up
 * to another session timeout.
 */
export class SessionKeeper {
  readonly #components: KeeperComponents;
  readonly #options: KeeperOptions;
  readonly #listener: KeeperListener;
  readonly #rotation: ServerRotation;
  readonly #connectFailures: ConnectFailureLog;
  #state: SessionState = 'lost';
  #connection: ZookeeperConnection | undefined;
  #isOpen = false;
  #openedAtMs = 0;
  #session: OpenedSession | undefined;
  /** Whether listeners have yet to see this session connected. */
  #isNewSession = false;
  #lastZxid = 0n;
  #validity: SessionValidity | undefined;
  #probedAtMs = 0;
  #tickTimer: Timer | undefined;
  /** The timeout of the current connection attempt, or the backoff before the next. */
  #attemptTimer: Timer | undefined;
  #onStopped: (() => void) | undefined;
  #isStopping = false;

  constructor(components: KeeperComponents, options: KeeperOptions, listener: KeeperListener) {
    assert(options.servers.length > 0, 'there is a server to connect to');
    this.#components = components;
    this.#connectFailures = new ConnectFailureLog(components, 'cannot connect to ZooKeeper');
    this.#options = options;
    this.#listener = listener;
    this.#rotation = new ServerRotation(options.servers, components.random);
  }

  /** Checks the validity against the clock, so the state is accurate right after a process pause. */
  get state(): SessionState {
    if (this.#state !== 'connected') return this.#state;
    return this.#validity?.isValid(this.#nowMs()) ? 'connected' : 'suspended';
  }

  get sessionId(): bigint | undefined {
    return this.#session?.sessionId;
  }

  /** The negotiated timeout, or the requested one while there is no session. */
  get sessionTimeoutMs(): number {
    return this.#session?.sessionTimeoutMs ?? this.#options.sessionTimeoutMs;
  }

  start(): void {
    assert(this.#connection === undefined && !this.#isStopping, 'a session is started once');
    this.#attempt();
  }

  /** Waits up to 1 s for the server to close the session, then drops the connection. */
  async stop(): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    this.#attemptTimer?.cancel();
    this.#tickTimer?.cancel();
    if (this.#connection !== undefined && this.#isOpen) {
      await new Promise<void>((resolve) => {
        this.#onStopped = resolve;
        this.#attemptTimer = this.#components.clock.schedule(closeMsMax, resolve);
        this.#connection?.closeSession();
      });
      this.#attemptTimer?.cancel();
    }
    this.#drop();
    this.#state = 'lost';
    this.#session = undefined;
  }

  /** Makes a call. Any response from the server, including an error, extends the validity. */
  async call<T>(send: (connection: ZookeeperConnection) => Promise<T>): Promise<T> {
    const connection = this.#connection;
    if (connection === undefined || !this.#isOpen) throw new ZookeeperError('NOT_CONNECTED');
    const sentAtMs = this.#nowMs();
    try {
      const result = await send(connection);
      this.#onResponse(connection, sentAtMs);
      return result;
    } catch (error: unknown) {
      const isFromServer = error instanceof ZookeeperError && error.isFromServer;
      if (isFromServer) this.#onResponse(connection, sentAtMs);
      throw error;
    }
  }

  #attempt(): void {
    const server = this.#rotation.nextServer();
    const { sessionTimeoutMs } = this;
    const resume = this.#resumeCredentials();
    const startedAtMs = this.#nowMs();
    this.#components.logger.debug('connecting to zookeeper', describeServer(server));
    this.#connection = this.#components.connect(
      { server, sessionTimeoutMs, ...(resume && { resume }) },
      {
        onOpen: (opened) => this.#onOpen(opened, startedAtMs),
        onChange: (kind, path) => this.#listener.onChange(kind, path),
        onEnd: (reason, detail) => this.#onEnd(reason, { ...describeServer(server), detail }),
      },
    );
    // So that all servers are tried within half a session timeout.
    const shareMs = (sessionTimeoutMs * attemptShare) / this.#rotation.count;
    const limitMs = Math.max(shareMs, attemptMsMin);
    this.#attemptTimer = this.#components.clock.schedule(limitMs, () =>
      this.#onEnd('ended', { ...describeServer(server), detail: 'the server is not responding' }),
    );
  }

  #onOpen(opened: OpenedSession, startedAtMs: number): void {
    this.#attemptTimer?.cancel();
    if (opened.sessionId !== this.#session?.sessionId) this.#isNewSession = true;
    this.#session = opened;
    this.#isOpen = true;
    this.#connectFailures.connected();
    this.#openedAtMs = this.#nowMs();
    if (this.#isNewSession || this.#validity === undefined) {
      this.#validity = new SessionValidity(opened.sessionTimeoutMs, startedAtMs);
    } else this.#validity.validate(startedAtMs);
    this.#tick();
    this.#markConnected();
  }

  #onEnd(reason: 'ended' | 'expired', data: LogData): void {
    const wasStable = this.#isOpen && this.#nowMs() - this.#openedAtMs >= stableConnectionMs;
    if (wasStable) this.#rotation.reset();
    this.#drop();
    if (this.#isStopping) {
      this.#onStopped?.();
      return;
    }
    this.#retryLater();
    if (reason === 'expired') {
      reached('zookeeper: server ends a session');
      this.#lose('the server ended the session', data);
    } else if (this.#state === 'connected') this.#suspend('the connection ended', data);
    else this.#connectFailures.failed(data);
  }

  #retryLater(): void {
    this.#attemptTimer?.cancel();
    const delayMs = this.#rotation.nextDelayMs();
    this.#attemptTimer = this.#components.clock.schedule(delayMs, () => this.#attempt());
  }

  /** Checks the validity periodically and sends a probe when one is due. */
  #tick(): void {
    const validity = this.#validity;
    if (validity === undefined || this.#isStopping) return;
    this.#tickTimer?.cancel();
    const intervalMs = validity.sessionTimeoutMs * tickShare;
    this.#tickTimer = this.#components.clock.schedule(intervalMs, () => this.#tick());
    const nowMs = this.#nowMs();
    const gapMs = validity.tick(nowMs);
    if (gapMs !== undefined) this.#components.logger.warn('the event loop stalled', { gapMs });
    const validityState = validity.stateAt(nowMs);
    if (validityState === 'over') {
      this.#drop();
      this.#retryLater();
      this.#lose('no response within two thirds of the session timeout', {});
      return;
    }
    if (validityState === 'doubtful' && this.#state === 'connected') this.#suspend('no answer', {});
    const isDue = nowMs - this.#probedAtMs >= validity.sessionTimeoutMs * probeShare;
    if (this.#isOpen && isDue) this.#probe(nowMs);
  }

  #probe(nowMs: number): void {
    this.#probedAtMs = nowMs;
    // The result is irrelevant: `call` extends the validity on any response.
    this.call((connection) => connection.exists('/')).catch(() => undefined);
  }

  #onResponse(connection: ZookeeperConnection, sentAtMs: number): void {
    const validity = this.#validity;
    if (connection !== this.#connection || validity === undefined || this.#isStopping) return;
    // Callers may have seen `suspended` through the getter. Record that state, so that listeners
    // are notified of the return to `connected`.
    if (this.#state === 'connected' && this.state === 'suspended') this.#suspend('no answer', {});
    validity.validate(sentAtMs);
    this.#markConnected();
  }

  /**
   * Enters `connected` if the session is valid. After a process pause, that takes another response.
   */
  #markConnected(): void {
    if (this.#state === 'connected' || !this.#validity?.isValid(this.#nowMs())) return;
    this.#components.logger.info('zookeeper session is connected', {
      session: this.#session?.sessionId.toString(16),
      isNewSession: this.#isNewSession,
      sessionTimeoutMs: this.sessionTimeoutMs,
    });
    this.#setState('connected');
  }

  #suspend(why: string, data: LogData): void {
    this.#components.logger.warn('zookeeper session is suspended', { why, ...data });
    this.#setState('suspended');
  }

  #lose(why: string, data: LogData): void {
    this.#tickTimer?.cancel();
    this.#validity = undefined;
    this.#session = undefined;
    this.#isNewSession = false;
    if (this.#state === 'lost') return;
    this.#components.logger.warn('zookeeper session is lost', { why, ...data });
    this.#setState('lost');
  }

  #setState(state: SessionState): void {
    this.#state = state;
    if (state === 'connected') this.#isNewSession = false;
    this.#listener.onState(state);
  }

  #drop(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    // Prevents resuming on a server that lags behind what this session has read.
    if (this.#isOpen) this.#lastZxid = connection.lastZxid;
    this.#connection = undefined;
    this.#isOpen = false;
    connection.destroy();
    this.#listener.onConnectionGone();
  }

  #resumeCredentials(): SessionCredentials | undefined {
    if (this.#session === undefined) return undefined;
    const { sessionId, password } = this.#session;
    return { sessionId, password, lastZxid: this.#lastZxid };
  }

  #nowMs(): number {
    return this.#components.clock.monotonicMs();
  }
}

function describeServer({ host, port }: ServerAddress): LogData {
  return { server: `${host}:${port}` };
}
