/** A real peer port and dialers on loopback, whose frames and timeouts the test controls. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { ClientConnection } from '../../../../../src/model/client-connection.ts';
import type { Clock } from '../../../../../src/runtime/clock.ts';
import type { LogData } from '../../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { readTextFile } from '../../../../../src/runtime/text-file.ts';
import { ClientListener } from '../../../../../src/server/api/client-listener.ts';
import { CallStreams } from '../../../../../src/server/api/grpc/call-streams.ts';
import { createServer } from '../../../../../src/server/api/grpc/create-server.ts';
import type {
  FrameChannel,
  FrameDialer,
  RequestFrame,
  ResponseFrame,
} from '../../../../../src/server/peers/codecs/frames.ts';
import { PeerSession } from '../../../../../src/server/peers/peer-session.ts';
import { PeerIdentity } from '../../../../../src/server/peers/transport/peer-identity.ts';
import { PeerServer } from '../../../../../src/server/peers/transport/peer-server.ts';
import {
  GrpcDialer,
  peerHandlers,
  peerService,
} from '../../../../../src/server/peers/transport/peer-stream.ts';
import { SocketDialer } from '../../../../../src/server/peers/transport/socket-dialer.ts';
import { ProxiedLink } from '../../../../../src/testing/proxied-link.ts';
import { CertificateFolder } from '../../../../../src/tls/certificate-folder.ts';
import { parseIdentity } from '../../../../../src/tls/tls-identity.ts';
import { keeperOf, ringOf } from '../../../../support/cluster/node-context.ts';
import { temporaryFolder, until } from '../../../../support/processes.ts';
import { SimulatedTime } from '../../../../support/simulated-time.ts';
import { healthyStatus, helloOf, sampleStats } from '../fake-streams.ts';

export const host = '127.0.0.1';
const realClock = new SystemClock();
const folder = temporaryFolder();
// Several test files may share this module, so it must outlive the first one.
process.once('exit', folder.remove);
new CertificateFolder(
  { clock: realClock, random: new SystemRandom() },
  folder.path,
  'test',
).complete(
  ['a', 'b', 'c'].map((name) => ({ name, host, port: 1 })),
  [],
);

/** The TLS setting of a node. */
export type TlsMode = 'off' | 'accept' | 'require';

/** The certificate of node `a`, `b` or `c`. */
export function certificateOf(node: string) {
  const path = join(folder.path, 'nodes', `${node}.pem`);
  return parseIdentity(readTextFile(path), path);
}

export function identityOf(node: string, tls: TlsMode): PeerIdentity | undefined {
  if (tls === 'off') return undefined;
  const identity = { current: certificateOf(node) };
  return new PeerIdentity({ identity, isRequired: tls === 'require' }, 'test');
}

/** What happened at one end of a link. */
interface LinkEnd<Sent, Received> {
  readonly channel: FrameChannel<Sent>;
  readonly frames: Received[];
  drains: number;
  /** Why the link closed; `undefined` while it is open. */
  reason?: string;
}

type Accepted = LinkEnd<ResponseFrame, RequestFrame>;
type Dialed = LinkEnd<RequestFrame, ResponseFrame> & { fallbacks: number };

/** Node `a` dials node `b`, which welcomes every hello and responds to pings. */
export class LinkFixture {
  /** Runs the timeouts of both ends. */
  readonly time = new SimulatedTime();
  readonly log: string[] = [];
  readonly accepted: Accepted[] = [];
  /** The port that dialers connect to. */
  port = 0;
  readonly #context: TestContext;
  readonly #clock: Clock = {
    monotonicMs: () => realClock.monotonicMs(),
    realtimeMs: () => realClock.realtimeMs(),
    schedule: (delayMs, callback) =>
      delayMs < 1_000
        ? realClock.schedule(delayMs, callback)
        : this.time.at(this.time.nowMs + delayMs, callback),
  };

  constructor(context: TestContext) {
    this.#context = context;
  }

  /** Starts the peer port of `b`. With `gRPC only` it serves no sockets, like a client port. */
  async listen(identity?: PeerIdentity, kind: 'peer port' | 'gRPC only' = 'peer port') {
    const components = {
      admission: { admit: () => assert.fail() },
      links: { accept: (channel: FrameChannel<ResponseFrame>) => this.#accept(channel) },
      logger: this.#logger,
      transportClock: this.#clock,
      identity,
    };
    if (kind === 'peer port') {
      const server = new PeerServer(components);
      this.#context.after(() => server.kill());
      this.port = await server.listen(host, 0);
      return { stop: () => server.stop() };
    }
    const server = createServer({});
    const provenNode = ({ proof }: ClientConnection) => identity?.nodeIn(proof);
    const callStreams = new CallStreams();
    const access = { callStreams, provenNode, admits: () => true, join: () => assert.fail() };
    server.addService(peerService, peerHandlers({ ...components, ...access }));
    const listener = new ClientListener({
      callStreams,
      clock: this.#clock,
      logger: this.#logger,
      server,
      onRequest: () => assert.fail(),
      tls: identity?.tls,
    });
    this.#context.after(() => listener.kill());
    this.port = await listener.listen(host, 0, '');
    return { stop: () => listener.stop(0) };
  }

  /** Makes dialers connect to another server. @returns its open connections. */
  async listenWith(server: Server): Promise<ReadonlySet<Socket>> {
    const sockets = new Set<Socket>();
    server.on('connection', (socket) => {
      sockets.add(socket.on('error', () => undefined).on('close', () => sockets.delete(socket)));
    });
    this.#context.after(() => {
      server.close();
      for (const socket of sockets) socket.destroy();
    });
    await once(server.listen(0, host), 'listening');
    this.port = (server.address() as AddressInfo).port;
    return sockets;
  }

  /** Routes later connections through a TCP proxy. */
  async proxy(): Promise<ProxiedLink> {
    const proxy = new ProxiedLink(realClock, this.port);
    this.#context.after(() => proxy.close());
    this.port = await proxy.listen();
    return proxy;
  }

  socketDialer(identity?: PeerIdentity, peerHost = host): FrameDialer {
    const components = { clock: this.#clock, logger: this.#logger, identity };
    return new SocketDialer(components, 'b', () => ({ host: peerHost, port: this.port }));
  }

  grpcDialer(identity?: PeerIdentity): FrameDialer {
    return new GrpcDialer(() => `${host}:${this.port}`, identity?.credentialsFor('b'));
  }

  /** Opens a link and sends the hello of `node`. */
  dial(dialer: FrameDialer, node = 'a'): Dialed {
    const channel = dialer.dial({
      onFrame: (frame) => end.frames.push(frame),
      onDrain: () => end.drains++,
      onNegotiated: (transport) => transport === 'gRPC' && end.fallbacks++,
      onClosed: (reason) => {
        end.reason = reason;
      },
    });
    const end: Dialed = { channel, frames: [], drains: 0, fallbacks: 0 };
    this.#context.after(() => channel.close());
    channel.send({ kind: 'hello', hello: helloOf(node), stream: 1n });
    return end;
  }

  /** Opens a link and waits for the welcome. @returns both ends, without their handshake frames. */
  async connect(dialer: FrameDialer): Promise<{ caller: Dialed; callee: Accepted }> {
    const caller = this.dial(dialer);
    await until(
      () => `a welcome (${caller.reason})`,
      () => caller.frames.length > 0,
    );
    const callee = this.accepted.at(-1) ?? assert.fail();
    const handshake = [...callee.frames.splice(0), ...caller.frames.splice(0)];
    assert.deepEqual(
      handshake.map(({ kind }) => kind),
      ['hello', 'welcome'],
    );
    return { caller, callee };
  }

  /** Opens a link that must fail before any frame arrives. @returns the reason. */
  async failureOf(dialer: FrameDialer): Promise<string> {
    const caller = this.dial(dialer);
    await until('the attempt fails', () => caller.reason !== undefined);
    assert.deepEqual(caller.frames, []);
    return caller.reason ?? '';
  }

  /** Opens a connection that discards its input, and stays open when the other side ends. */
  async rawSocket(): Promise<Socket> {
    const socket = connect({ host, port: this.port, allowHalfOpen: true, noDelay: true });
    this.#context.after(() => void socket.destroy());
    await once(socket.on('error', () => undefined).resume(), 'connect');
    return socket;
  }

  /** Advances the timeouts until a condition holds. */
  advanceUntil(what: string, holds: () => boolean): Promise<void> {
    return until(what, () => this.time.advance(1_000).then(holds));
  }

  #accept(channel: FrameChannel<ResponseFrame>): PeerSession {
    const end: Accepted = { channel, frames: [], drains: 0 };
    this.accepted.push(end);
    const session = new PeerSession(
      realClock,
      {
        service: { status: healthyStatus, handle: () => undefined },
        ring: keeperOf(ringOf('a', 'b')),
        onHello: () => session.welcome(helloOf('b'), []),
        isOwnStream: () => true,
        mark: () => 0n,
        heartbeatStats: () => sampleStats,
        maySendRing: () => false,
        onEnded: () => {
          end.reason = 'ended';
        },
      },
      channel,
    );
    const onFrame = session.onFrame.bind(session);
    session.onFrame = (frame) => {
      end.frames.push(frame);
      onFrame(frame);
    };
    session.onDrain = () => void end.drains++;
    return session;
  }

  get #logger() {
    const at = (level: string) => (event: string, data?: LogData) =>
      void this.log.push(`${level} ${event} ${JSON.stringify(data)}`);
    return { debug: () => undefined, info: at('info'), warn: at('warn'), error: at('error') };
  }
}
