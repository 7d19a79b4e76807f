import { connect, createServer, isIP, type Server, type Socket } from 'node:net';
import type { JoinRequest } from '../../../generated/quorate/internal/v1/peer.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { capabilities } from '../../model/capabilities.ts';
import {
  everyHost,
  formatHostPort,
  type NodeAddress,
  parseHost,
  parseHostPort,
  peerPortOf,
} from '../../model/node-address.ts';
import type { Ring } from '../../model/ring.ts';
import type { Clock } from '../../runtime/clock.ts';
import { drawId, type Random } from '../../runtime/random.ts';
import type { SecureCredentials } from '../../tls/secure-credentials.ts';
import { connectionProblem } from '../../wire/transport-failure.ts';
import { protocolVersion } from '../peers/handshake.ts';
import { parseRing } from '../ring/ring-text.ts';
import { askToJoin } from './peer-stream.ts';

/**
 * How a node gets into a running cluster that no replicas file names: it asks one of the nodes, before it runs
 * itself. While it asks, it shows a sign at its own port for peers, by which that node knows that the others
 * will reach it.
 */
export interface JoinWish
  extends Pick<JoinRequest, 'clusterName' | 'clusterId' | 'isRebuilding' | 'zone'> {
  readonly node: string;
  /** A node of the cluster, by its port for clients, as `host:port`. */
  readonly through: string;
  /** Where it listens, and where the others reach it unless it listens everywhere. */
  readonly host: string | undefined;
  /** Its port for clients; by default the one that the other node has. */
  readonly port: number | undefined;
}

/** What it learns. */
export interface JoinedCluster {
  readonly ring: Ring;
  readonly clusterId: string;
}

const lookupMsMax = 15_000;
const connectMsMax = 3_000;
/** The nodes decide on the new ring in this time. */
const answerMsMax = 15_000;

/**
 * @throws QuorateError CONNECTION_FAILED if no node answers, CONFIGURATION if the node may not join; both say
 *   what to do.
 */
export async function joinCluster(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  wish: JoinWish,
  credentials: SecureCredentials | undefined,
): Promise<JoinedCluster> {
  const target = splitAddress(wish.through);
  const localHost = await localHostTowards(clock, target);
  const { node, clusterName, clusterId, isRebuilding } = wish;
  const isNamed = wish.host !== undefined && !everyHost.includes(wish.host);
  const host = isNamed ? (wish.host ?? localHost) : localHost;
  const address = { name: node, host, port: wish.port ?? target.port };
  const sign = drawId(random);
  const shown = await showSign(wish.host ?? host, address, sign);
  try {
    const { port } = address;
    const request = {
      protocolVersion,
      clusterName,
      clusterId,
      node,
      host,
      port,
      sign,
      isRebuilding,
      zone: wish.zone,
      capabilities: [...capabilities],
    };
    const peer = { host: target.host, port: peerPortOf(target) };
    const deadline =
      clock.realtimeMs() +
      answerMsMax +
      (isIP(target.host) === 0 || isIP(host) === 0 ? lookupMsMax : 0);
    const answer = await askToJoin(formatHostPort(peer), { request, deadline }, credentials);
    const ring = parseRing(answer.ring);
    if (answer.refusal !== '' || ring === undefined) throw refused(answer.refusal);
    return { ring, clusterId: answer.clusterId };
  } finally {
    await new Promise((resolve) => shown.close(resolve));
  }
}

function splitAddress(text: string): Pick<NodeAddress, 'host' | 'port'> {
  const [, host = '', port = ''] = /^(.*):(\d+)$/.exec(parseHostPort(text)) ?? [];
  return { host: parseHost(host) ?? host, port: Number(port) };
}

/** The address of this machine on the way to another: the one by which the other reaches it, as a rule. */
function localHostTowards(
  clock: Clock,
  target: Pick<NodeAddress, 'host' | 'port'>,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string) => {
      const message = `no node answers at ${formatHostPort(target)} (${reason}): say --join with the address of a running node, as replicas.txt has it`;
      reject(new QuorateError('CONNECTION_FAILED', { reason }, message));
    };
    const socket = dial(clock, target, connectMsMax);
    socket.on('connect', () => {
      resolve(socket.localAddress ?? target.host);
      socket.destroy();
    });
    socket.on('error', ({ message }) => fail(connectionProblem(message)));
  });
}

/** Answers everybody with the sign, at the port for peers. */
function showSign(host: string, address: NodeAddress, sign: string): Promise<Server> {
  const port = peerPortOf(address);
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      // Nobody who stays on the line may hold up the start.
      socket.resume().end(sign, () => socket.destroy());
    });
    server.once('error', (error) => {
      const place = formatHostPort({ host, port });
      const advice = `give the node another port, as in: quorate replica ${address.name} ${address.port + 1} --join …`;
      reject(
        refused(
          `cannot listen on ${place} (${'code' in error ? error.code : error.message}): ${advice}`,
        ),
      );
    });
    server.listen({ host, port }, () => resolve(server));
  });
}

/** A connection that ends with an error if it is not over in time. */
export function dial(
  clock: Clock,
  target: Pick<NodeAddress, 'host' | 'port'>,
  limitMs: number,
): Socket {
  const socket = connect(target);
  const failAfter = (delayMs: number, reason: string) =>
    clock.schedule(delayMs, () => socket.destroy(new Error(reason)));
  // The limit starts after the DNS lookup, which takes 5 s for each dead name server.
  let limit = failAfter(lookupMsMax, `DNS lookup of ${target.host} timed out`);
  const startLimit = (): void => {
    limit.cancel();
    if (!socket.destroyed) limit = failAfter(limitMs, 'it does not answer');
  };
  if (isIP(target.host) === 0) socket.once('lookup', startLimit);
  else startLimit();
  return socket.on('close', () => limit.cancel());
}

function refused(message: string): QuorateError {
  return new QuorateError('CONFIGURATION', {}, message);
}
