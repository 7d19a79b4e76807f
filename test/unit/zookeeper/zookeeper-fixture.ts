import type { Clock, Timer } from '../../../src/runtime/clock.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import type { OpenConnection, ServerAddress } from '../../../src/zookeeper/connection.ts';
import { clientConnections } from '../../../src/zookeeper/zookeeper-connection.ts';
import { ZookeeperSession } from '../../../src/zookeeper/zookeeper-session.ts';
import { collectGarbage } from '../../support/runtime/heap-growth.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';
import { FakeZookeeper } from '../../support/zookeeper/fake-zookeeper.ts';
import { recordChanges, type SessionChange } from '../../support/zookeeper/session-changes.ts';

/** A clock that counts its pending timers. */
class CountingClock implements Clock {
  readonly #clock: Clock;
  readonly #timers = new Set<object>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get timerCount(): number {
    return this.#timers.size;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  realtimeMs(): number {
    return this.#clock.realtimeMs();
  }

  schedule(delayMs: number, callback: () => void): Timer {
    const key = {};
    this.#timers.add(key);
    const timer = this.#clock.schedule(delayMs, () => {
      if (this.#timers.delete(key)) callback();
    });
    return {
      cancel: () => {
        this.#timers.delete(key);
        timer.cancel();
      },
    };
  }
}

/** The session timeout that tests request. */
export const sessionTimeoutMs = 8_000;

/** Sessions with the real client on fake servers, all in simulated time. */
export class ZookeeperFixture {
  readonly time = new SimulatedTime();
  /** The simulated process that hosts the sessions. */
  readonly host = new SimulatedHost(this.time);
  readonly clock = new CountingClock(this.host);
  readonly zookeeper: FakeZookeeper;
  readonly #servers = new Map<number, FakeZookeeper>();
  readonly sessions: ZookeeperSession[] = [];

  constructor() {
    this.zookeeper = this.addServer(1);
  }

  addServer(port: number): FakeZookeeper {
    const server = new FakeZookeeper(new SimulatedHost(this.time));
    this.#servers.set(port, server);
    return server;
  }

  /** The number of connection attempts. */
  socketCount = 0;

  /** Connects to the fake server with the requested port. */
  readonly connect: OpenConnection = (request, listener) => {
    const open = clientConnections((server) => {
      const fake = this.#servers.get(server.port);
      this.socketCount++;
      if (fake === undefined) throw new Error(`no server on port ${server.port}`);
      return fake.openSocket(this.host)(server);
    });
    return open(request, listener);
  };

  /** Creates a session without starting it. */
  create(options: { ports?: readonly number[]; root?: string; seed?: number } = {}): {
    session: ZookeeperSession;
    changes: SessionChange[];
  } {
    const { ports = [1], root = '', seed = 1 } = options;
    const servers: readonly ServerAddress[] = ports.map((port) => ({ host: 'fake', port }));
    const { clock, connect } = this;
    const session = new ZookeeperSession(
      { clock, random: new SeededRandom(seed), logger: silentLogger, connect },
      { servers, root, sessionTimeoutMs },
    );
    const changes = recordChanges(session);
    this.sessions.push(session);
    return { session, changes };
  }

  /** Creates a session with a custom connection factory and server list. */
  createWith(connect: OpenConnection, servers: readonly ServerAddress[]): ZookeeperSession {
    const { clock } = this;
    const session = new ZookeeperSession(
      { clock, random: new SeededRandom(1), logger: silentLogger, connect },
      { servers, root: '', sessionTimeoutMs },
    );
    this.sessions.push(session);
    return session;
  }

  /** Connects every host to the first server and records the requested hosts. */
  recordHosts(): { hosts: string[]; connect: OpenConnection } {
    const hosts: string[] = [];
    const connect = clientConnections((server) => {
      hosts.push(server.host);
      return this.zookeeper.openSocket(this.host)(server);
    });
    return { hosts, connect };
  }

  /** Creates a session and waits until it is connected. */
  async open(options: { ports?: readonly number[]; root?: string; seed?: number } = {}) {
    const created = this.create(options);
    created.session.start();
    await this.time.until(() => created.session.state === 'connected');
    return created;
  }

  /** Advances time in coarse steps until a condition holds. */
  async until(condition: () => boolean): Promise<void> {
    for (let step = 0; !condition(); step++) {
      if (step === 1_000) throw new Error('no such moment');
      await this.time.advance(20);
    }
  }

  /** Advances simulated time until a promise settles. */
  settle<T>(promise: Promise<T>): Promise<T> {
    return this.time.settle(promise);
  }

  /** The error code with which a promise rejects. */
  codeOf(promise: Promise<unknown>): Promise<string> {
    return this.settle(codeOf(promise));
  }
}

export const bytes = (text: string) => Buffer.from(text);

/** The error code with which a promise rejects, or OK. */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'OK',
    (error: unknown) => (error as { code?: string }).code ?? String(error),
  );
}

/** Heap usage after garbage collection. */
export function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}
