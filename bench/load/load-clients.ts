import { Client, credentials } from '@grpc/grpc-js';
import {
  Consistency_Level,
  type GetRequest,
  type GetResponse,
  KeyValueServiceService,
} from '../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { type KeyCalls, keyCallsOf } from '../../src/cli/bench/cluster-bench.ts';
import type { LoadClient } from '../../src/cli/bench/load.ts';
import { QuorateClient } from '../../src/client/index.ts';
import { channelOptions } from '../../src/client/transport/channel.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import type { ConsistencyLevel } from '../../src/model/choices.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import type { Random } from '../../src/runtime/random.ts';

/** A client with a concurrency limit, which an open loop respects. */
export interface LimitedClient extends LoadClient {
  readonly inFlightMax: number;
}

/** The servers that a load calls, and the calls it makes. */
export type LoadTarget = EchoTarget | ClusterTarget;

interface EchoTarget {
  readonly kind: 'echo';
  readonly address: string;
  readonly valueBytes: number;
}

interface ClusterTarget {
  readonly kind: 'cluster';
  /** A single coordinator or every node, as `host:port`. */
  readonly addresses: readonly string[];
  readonly path: (typeof paths)[number];
  readonly level: ConsistencyLevel;
  /** The shares add up to 1. */
  readonly actions: readonly { readonly action: keyof KeyCalls; readonly share: number }[];
  readonly valueBytes: number;
}

/** Calls are sent as unary RPCs or batched in the typed client's pipeline. */
export const paths = ['unary', 'pipelined'] as const;

/** Concurrent unary calls per connection. Excess calls would queue without bound. */
export const unaryInFlightMax = 256;
/** Deliberately high, so that the typed client applies its own backpressure. */
const pipelinedInFlightMax = 65_536;
const echoTimeoutMs = 2_000;

interface OpenClient extends LimitedClient {
  close(): void | Promise<void>;
}

/** Connects one client. @throws QuorateError */
export async function openClient(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  target: LoadTarget,
): Promise<OpenClient> {
  if (target.kind === 'echo') return openEcho(clock, target);
  const { calls, ...client } = await (target.path === 'unary'
    ? openUnary(target)
    : openPipelined(target));
  const { actions } = target;
  const call = (key: Buffer) => {
    let remaining = actions.length === 1 ? 0 : random.fraction();
    const chosen = actions.find(({ share }) => {
      remaining -= share;
      return remaining < 0;
    });
    return calls[(chosen ?? actions[0])?.action ?? 'get'](key);
  };
  return { ...client, call };
}

/** Opens one connection per coordinator and distributes calls round-robin. */
async function openUnary({ addresses, level, valueBytes }: ClusterTarget) {
  const clients = addresses.map((address) => new NodeClient(address, { consistency: level }));
  await Promise.all(clients.map((client) => client.connect()));
  let index = 0;
  const next = (): NodeClient => {
    index = (index + 1) % clients.length;
    return clients[index] as NodeClient;
  };
  const value = { kind: 'text', text: 'v'.repeat(valueBytes) } as const;
  const calls: KeyCalls = {
    get: async (key) => {
      const { value } = await next().get(key);
      return value?.kind === 'text' && value.text.length === valueBytes;
    },
    put: async (key) => (await next().put(key, value)).version !== '',
    delete: async (key) => (await next().delete(key)).version !== '',
  };
  const close = () => {
    for (const client of clients) client.close();
  };
  return { calls, inFlightMax: unaryInFlightMax * clients.length, close };
}

async function openPipelined({ addresses, level, valueBytes }: ClusterTarget) {
  const client = await QuorateClient.connect(`quorate://${addresses.join(',')}`, {
    consistency: level,
    ...(addresses.length === 1 && { coordinator: addresses[0] }),
  });
  const calls = keyCallsOf(client, valueBytes);
  return { calls, inFlightMax: pipelinedInFlightMax, close: () => client.close() };
}

/** Uses the channel options and deadline of {@link NodeClient}, but none of its conversions. */
function openEcho(clock: Clock, { address }: EchoTarget): OpenClient {
  const client = new Client(address, credentials.createInsecure(), channelOptions);
  const { path, requestSerialize, responseDeserialize } = KeyValueServiceService.get;
  const call = (key: Buffer) =>
    new Promise<boolean>((resolve, reject) => {
      client.makeUnaryRequest<GetRequest, GetResponse>(
        path,
        requestSerialize,
        responseDeserialize,
        {
          keyForm: { $case: 'rawKey', value: key },
          consistency: Consistency_Level.QUORUM,
          explain: false,
        },
        { deadline: clock.realtimeMs() + echoTimeoutMs },
        (error, response) => {
          if (error !== null) reject(new QuorateError('CONNECTION_FAILED', {}, error.message));
          else resolve(response?.found === true);
        },
      );
    });
  return { call, inFlightMax: unaryInFlightMax, close: () => client.close() };
}
