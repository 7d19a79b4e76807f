/** Other clients of a node, which use up its CPU time or its response quota. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type Settings,
} from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import { valueBytesMax } from '../../src/base/limits.ts';
import type { Credentials } from '../../src/client/transport/credentials.ts';
import type { PlainValue } from '../../src/client/transport/responses.ts';
import { clientTlsOf } from './client-certificates.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';

/** Converting this document for a response blocks a node's event loop for milliseconds. */
const document = {
  kind: 'json',
  json: Array.from({ length: 2_000 }, (_, id) => ({ id })),
} as const;
const readers = 2;
/** Below a node's stream limit, and above the large responses that the largest quota admits. */
const unreadMax = 250;
const concurrentRequests = 6;
/** Frees enough quota for any document of the outcome workload. */
const releasedCount = 6;
const freeMs = 200;
const fullMs = 500;
const storeMsMax = 10_000;
const candidateKeysMax = 8;
const tooManyRequests = 429;

/** Opens an HTTP/2 connection to a node. */
export function connectTo(
  { nodes }: NemesisCluster,
  node: string,
  credentials: Credentials = nodes.credentials,
  settings: Settings = {},
): ClientHttp2Session {
  const tls = clientTlsOf(credentials);
  const origin = `${tls ? 'https' : 'http'}://${nodes.address(node)}`;
  return connect(origin, { ...tls, settings }).on('error', ignore);
}

/** Keeps a node busy until `signal` is aborted or the connection ends. */
export async function keepBusy(
  cluster: NemesisCluster,
  node: string,
  signal: AbortSignal,
): Promise<void> {
  const textKey = await storeOn(cluster, node, 'document', document);
  const session = connectTo(cluster, node);
  signal.addEventListener('abort', () => session.destroy());
  const headers = {
    ':method': 'POST',
    ':path': '/quorate.v1.KeyValueService/Get',
    'content-type': 'application/json',
  };
  const read = async (): Promise<void> => {
    while (!signal.aborted && !session.closed && !session.destroyed) {
      const startMs = performance.now();
      const stream = session.request(headers).on('error', ignore).resume();
      await new Promise((resolve) => stream.on('close', resolve).end(JSON.stringify({ textKey })));
      // Leaves half of the node's time to its other clients, on a machine of any speed.
      await sleep(performance.now() - startMs);
    }
  };
  for (let reader = 0; reader < readers; reader++) void read();
}

/**
 * Requests large values without reading them, until the node refuses responses of that size. It then
 * keeps freeing a little and taking it back, so that a client's retry can complete before its deadline.
 *
 * @returns whether the node refused a response. The quota stays in use until `signal` is aborted.
 */
export async function fillResponseQuota(
  cluster: NemesisCluster,
  node: string,
  signal: AbortSignal,
): Promise<boolean> {
  const value = { kind: 'bytes', bytes: new Uint8Array(valueBytesMax) } as const;
  const key = await storeOn(cluster, node, 'unread', value);
  const session = connectTo(cluster, node, undefined, { initialWindowSize: 0 });
  signal.addEventListener('abort', () => session.destroy());
  const consumer = new SlowConsumer(session, key);
  const isFull = await consumer.fill();
  const cycle = async (): Promise<void> => {
    for (await sleep(fullMs); !signal.aborted; await sleep(fullMs)) {
      consumer.release(releasedCount);
      await sleep(freeMs);
      await consumer.fill();
    }
  };
  void cycle();
  return isFull;
}

/** Holds unread responses for one key. */
class SlowConsumer {
  readonly #session: ClientHttp2Session;
  readonly #path: string;
  readonly #unread: ClientHttp2Stream[] = [];

  constructor(session: ClientHttp2Session, key: string) {
    this.#session = session;
    this.#path = `/v1/keys/${key}?consistency=ONE`;
  }

  /** Requests the value until a request fails. @returns whether the node refused it as overloaded. */
  async fill(): Promise<boolean> {
    const lanes = Array.from({ length: concurrentRequests }, () => this.#requestUntilFailure());
    return (await Promise.all(lanes)).includes(true);
  }

  async #requestUntilFailure(): Promise<boolean> {
    const session = this.#session;
    while (this.#unread.length < unreadMax && !session.closed && !session.destroyed) {
      const stream = session.request({ ':path': this.#path }).on('error', ignore);
      const status = await new Promise((resolve) => {
        stream.on('response', (headers) => resolve(headers[':status'])).on('close', resolve);
      });
      if (status !== 200) {
        stream.close(constants.NGHTTP2_CANCEL);
        return status === tooManyRequests;
      }
      this.#unread.push(stream);
    }
    return false;
  }

  /** Cancels the newest responses. */
  release(count: number): void {
    for (const stream of this.#unread.splice(-count)) stream.close(constants.NGHTTP2_CANCEL);
  }
}

/** Stores a value under a key of the node's own if possible, to spare the peer links. @returns the key. */
function storeOn(cluster: NemesisCluster, node: string, name: string, value: PlainValue) {
  const client = cluster.client(node).within(storeMsMax);
  return cluster.outages.retry(async () => {
    let key = name;
    for (let index = 0; index < candidateKeysMax; index++) {
      key = `${name}:${index}`;
      if ((await client.locate(key)).preferenceList.includes(node)) break;
    }
    await client.put(key, value);
    return key;
  });
}

function ignore(): void {}
