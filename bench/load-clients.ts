import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import {
  Consistency_Level,
  GetRequest,
  GetResponse,
  KeyValueServiceService,
} from '../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../src/base/quorate-error.ts';
import { type KeyCalls, keyCallsOf } from '../src/cli/bench/cluster-bench.ts';
import type { LoadClient } from '../src/cli/bench/load.ts';
import { QuorateClient } from '../src/client/index.ts';
import { channelOptions } from '../src/client/transport/channel.ts';
import { NodeClient } from '../src/client/transport/node-client.ts';
import type { ConsistencyLevel } from '../src/model/choices.ts';
import type { Clock } from '../src/runtime/clock.ts';
import type { Random } from '../src/runtime/random.ts';
import {
  callsUntilWritten,
  decodeTransaction,
  encodeTransaction,
  quorateWriteIf,
} from './conditional-calls.ts';
import { fieldOf, tag } from './fields.ts';

/** A client with a concurrency limit, which an open loop respects. */
export interface LimitedClient extends LoadClient {
  readonly inFlightMax: number;
}

/** Which nodes a load calls, and how. */
export type Subject =
  | BareSubject
  | ConditionalSubject
  | {
      readonly kind: 'cluster';
      /** The coordinators, as `host:port`: one that takes all calls, or all. */
      readonly addresses: readonly string[];
      readonly path: (typeof paths)[number];
      readonly level: ConsistencyLevel;
      /** The share of each operation; the shares add up to 1. */
      readonly actions: readonly { readonly action: keyof KeyCalls; readonly part: number }[];
      readonly valueBytes: number;
    };

/** One server and one unary call of it, through grpc-js and nothing else. */
interface BareSubject {
  readonly kind: BareCall;
  readonly address: string;
  readonly valueBytes: number;
}

/** Conditional writes, sent with the typed client or as transactions to the etcd leader. */
interface ConditionalSubject {
  readonly kind: 'conditional';
  readonly server: 'quorate' | 'etcd';
  readonly addresses: readonly string[];
  readonly valueBytes: number;
}

export type BareCall = 'echo' | 'etcd put' | 'etcd get';

/** Calls are sent as unary RPCs or batched in the typed client's pipeline. */
export const paths = ['unary', 'pipelined'] as const;

/** Concurrent unary calls per connection. Excess calls would queue without bound. */
export const unaryInFlightMax = 256;
/** As many as the typed client accepts: refusing the rest is the client's job. */
const pipelinedInFlightMax = 65_536;
const bareTimeoutMs = 2_000;

interface OpenClient extends LimitedClient {
  close(): void | Promise<void>;
}

/** Connects one client. @throws QuorateError */
export async function openClient(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  subject: Subject,
): Promise<OpenClient> {
  if (subject.kind === 'conditional') return openConditional(clock, subject);
  if (subject.kind !== 'cluster') return openBare(clock, subject);
  const { calls, ...client } = await (subject.path === 'unary'
    ? openUnary(subject)
    : openPipelined(subject));
  const { actions } = subject;
  const call = (key: Buffer) => {
    let left = actions.length === 1 ? 0 : random.fraction();
    const chosen = actions.find(({ part }) => {
      left -= part;
      return left < 0;
    });
    return calls[(chosen ?? actions[0])?.action ?? 'get'](key);
  };
  return { ...client, call };
}

type ClusterSubject = Extract<Subject, { kind: 'cluster' }>;

/** Opens one connection per coordinator and distributes calls round-robin. */
async function openUnary({ addresses, level, valueBytes }: ClusterSubject) {
  const clients = addresses.map((address) => new NodeClient(address, { consistency: level }));
  await Promise.all(clients.map((client) => client.connect()));
  let turn = 0;
  const next = (): NodeClient => {
    turn = (turn + 1) % clients.length;
    return clients[turn] as NodeClient;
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

async function openPipelined({ addresses, level, valueBytes }: ClusterSubject) {
  const client = await QuorateClient.connect(`quorate://${addresses.join(',')}`, {
    consistency: level,
    ...(addresses.length === 1 && { coordinator: addresses[0] }),
  });
  const calls = keyCallsOf(client, valueBytes);
  return { calls, inFlightMax: pipelinedInFlightMax, close: () => client.close() };
}

async function openConditional(
  clock: Clock,
  { server, addresses, valueBytes }: ConditionalSubject,
): Promise<OpenClient> {
  const [address = ''] = addresses;
  if (server === 'quorate') {
    const client = await QuorateClient.connect(`quorate://${addresses.join(',')}`);
    const call = callsUntilWritten(address, quorateWriteIf(client, valueBytes));
    return { call, inFlightMax: unaryInFlightMax, close: () => client.close() };
  }
  const client = new Client(address, credentials.createInsecure(), channelOptions);
  const call = callsUntilWritten(address, async (key, seen: number | undefined) => {
    const message = encodeTransaction(key, seen ?? 0, valueBytes);
    return decodeTransaction(await callBare(clock, client, '/etcdserverpb.KV/Txn', message));
  });
  return { call, inFlightMax: unaryInFlightMax, close: () => client.close() };
}

/**
 * The same channel and deadline as {@link NodeClient}, but without converting keys, values or
 * errors.
 */
function openBare(clock: Clock, { kind, address, valueBytes }: BareSubject): OpenClient {
  const client = new Client(address, credentials.createInsecure(), channelOptions);
  const { path, encode, isRight } = bareCalls[kind];
  const call = async (key: Buffer) =>
    isRight(await callBare(clock, client, path, encode(key, valueBytes)), valueBytes);
  return { call, inFlightMax: unaryInFlightMax, close: () => client.close() };
}

function callBare(clock: Clock, client: Client, path: string, message: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest<Buffer, Buffer>(
      path,
      (request) => request,
      (response) => response,
      message,
      new Metadata(),
      { deadline: clock.realtimeMs() + bareTimeoutMs },
      (error, response) => {
        if (error !== null) reject(new QuorateError('CONNECTION_FAILED', {}, error.message));
        else resolve(response ?? Buffer.alloc(0));
      },
    );
  });
}

/**
 * The messages of etcd's `etcdserverpb.KV`, written from its documented field numbers: PutRequest
 * has key = 1 and value = 2, RangeRequest key = 1 (and range_end = 2, and serializable = 7, both
 * left out: one key, read linearizably), RangeResponse kvs = 2, and each of those value = 5.
 */
export const bareCalls: Readonly<
  Record<
    BareCall,
    {
      readonly path: string;
      readonly encode: (key: Buffer, valueBytes: number) => Buffer;
      readonly isRight: (response: Uint8Array, valueBytes: number) => boolean;
    }
  >
> = {
  echo: {
    path: KeyValueServiceService.get.path,
    encode: (key) => {
      const consistency = Consistency_Level.QUORUM;
      const request = {
        keyForm: { $case: 'rawKey', value: key },
        consistency,
        explain: false,
      } as const;
      return Buffer.from(GetRequest.encode(request).finish());
    },
    isRight: (response) => GetResponse.decode(response).found === true,
  },
  'etcd put': {
    path: '/etcdserverpb.KV/Put',
    encode: (key, valueBytes) => {
      const value = Buffer.alloc(valueBytes, 'v');
      const writer = new BinaryWriter().uint32(tag(1)).bytes(key).uint32(tag(2)).bytes(value);
      return Buffer.from(writer.finish());
    },
    isRight: () => true,
  },
  'etcd get': {
    path: '/etcdserverpb.KV/Range',
    encode: (key) => Buffer.from(new BinaryWriter().uint32(tag(1)).bytes(key).finish()),
    isRight: (response, valueBytes) => {
      const pair = fieldOf(response, 2);
      return pair !== undefined && (fieldOf(pair, 5)?.length ?? 0) === valueBytes;
    },
  },
};
