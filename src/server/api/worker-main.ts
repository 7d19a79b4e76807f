/**
 * The process of one door, started by `WorkerProcess`. It ends with its engine, and ignores the signals by which people
 * and service managers stop a node: the engine decides when all is answered.
 */
import { Socket } from 'node:net';
import { type Logger, silentLogger } from '../../runtime/logger.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { decodeIdentity, type TlsIdentity } from '../../tls/tls-identity.ts';
import { openFilesMax } from '../process/open-files.ts';
import { ClientListener } from './client-listener.ts';
import { createServer } from './grpc/create-server.ts';
import { DirectCalls } from './grpc/direct-calls.ts';
import { peerOf } from './request/peer-of.ts';
import { EngineCalls } from './workers/engine-calls.ts';
import { FrameSocket, frameKinds } from './workers/frame-socket.ts';
import { Tunnels } from './workers/tunnels.ts';
import {
  type FromWorker,
  frameFile,
  type ToWorker,
  type WorkerStartup,
} from './workers/worker-messages.ts';

/** What the process needs for itself. */
const filesOfDoor = 32;

const clock = new SystemClock();
const tell = (message: FromWorker) => process.send?.(message);
const warn: Logger['warn'] = (event, data) => tell({ kind: 'warning', event, data });
const logger: Logger = { ...silentLogger, warn, error: warn };

/** The connections of clients, by their `address:port`. */
const numbers = new Map<string, number>();
const sockets = new Map<number, Socket>();

const engine = new Socket({ fd: frameFile });
const frames = new FrameSocket(engine, clock, (kind, number, body) => {
  if (kind === frameKinds.answer) calls.answer(number, body);
  else if (kind === frameKinds.failure) calls.fail(number, body);
  else sockets.get(number)?.destroy();
});
const calls = new EngineCalls({
  ...{ clock, logger, frames },
  connectionOf: (peer) => numbers.get(peer),
});
const identity: { current: TlsIdentity | undefined } = { current: undefined };
let front: ClientListener | undefined;

process.on('message', (message: ToWorker, socket?: Socket) => {
  if (message.kind === 'begin') front = begin(message);
  else if (message.kind === 'identity') identity.current = decodeIdentity(message.pem);
  else if (message.kind === 'connection') take(message.number, socket);
  else void front?.stop(message.graceMs).then(end);
});
const end = () => process.exit();
process.on('disconnect', end);
engine.on('error', end).on('close', end);
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => undefined);

function begin({ paths, tunnel, tls }: WorkerStartup): ClientListener {
  if (tls !== undefined) identity.current = decodeIdentity(tls.pem);
  const tunnels = new Tunnels(tunnel, (peer) => {
    return { connection: numbers.get(peer) ?? -1, proof: front?.proofOf(peer) };
  });
  const opened = new ClientListener({
    ...{ clock, logger, server: createServer({}), tunnels, onRequest: () => undefined },
    direct: new DirectCalls(clock, calls.methodsAt(paths)),
    // A client may need two: its own connection, and the one to the engine.
    connectionsMax: (openFilesMax() - filesOfDoor) / 2,
    tls: tls && { identity: identity as { current: TlsIdentity }, isRequired: tls.isRequired },
    admits: (proof, peer) => {
      frames.send(frameKinds.proof, numbers.get(peer) ?? -1, Buffer.from(JSON.stringify(proof)));
      return true;
    },
  });
  process.title = 'quorate door';
  tell({ kind: 'ready' });
  return opened;
}

function take(number: number, socket: Socket | undefined): void {
  // It may have ended on its way.
  if (socket === undefined) return frames.send(frameKinds.closed, number);
  const peer = peerOf(socket);
  numbers.set(peer, number);
  sockets.set(number, socket);
  socket.once('close', () => {
    // Its port may be in use again.
    if (numbers.get(peer) === number) numbers.delete(peer);
    sockets.delete(number);
    frames.send(frameKinds.closed, number);
  });
  // A client may say all it has to say before it reads the answer.
  socket.allowHalfOpen = true;
  front?.take(socket);
}
