/** Calls through the generated stubs of grpc-js, one stream per call. */
import assert from 'node:assert/strict';
import { promisify } from 'node:util';
import {
  AcquireRequest,
  type AcquireResponse,
  ClusterServiceClient,
  credentials,
  DeleteRequest,
  ExpireRequest,
  GetRequest,
  IncrementRequest,
  KeyValueServiceClient,
  ListEntriesRequest,
  ListRequest,
  LockServiceClient,
  PutRequest,
} from '../../../src/client/grpc.ts';
import {
  jsonValue,
  keys,
  largeValue,
  longPrefix,
  perCaller,
  random,
  shortPrefix,
  value,
  type Workload,
} from './workload.ts';

const ttl = { seconds: 3_600, nanos: 0 };
const keyOf = (key: string) => ({ keyForm: { $case: 'textKey', value: key } }) as const;
const textOf = (text: string) => ({ valueForm: { $case: 'value', value: text } }) as const;

/** Calls of KeyValueService. */
export function grpcKeyWorkloads(address: string) {
  const stub = new KeyValueServiceClient(address, credentials.createInsecure());
  const get = (key: string) => promisify(stub.get.bind(stub))(GetRequest.create(keyOf(key)));
  const put = (key: string, fields: Partial<PutRequest>) =>
    promisify(stub.put.bind(stub))({ ...PutRequest.create(keyOf(key)), ...fields });
  const putLarge = (caller: number) => put(`large${caller}`, textOf(largeValue));
  const putJson = (caller: number) =>
    put(`json${caller}`, { valueForm: { $case: 'json', value: jsonValue } });
  const [storedLarge, storedJson] = [perCaller(putLarge), perCaller(putJson)];
  const list = (prefix: string) =>
    stub.list(ListRequest.create({ keys: { $case: 'prefix', value: prefix } })).toArray();
  return {
    'gRPC get': () => get(random.pick(keys)),
    'gRPC put': () => put(random.pick(keys), textOf(value)),
    'gRPC delete': () =>
      promisify(stub.delete.bind(stub))(
        DeleteRequest.create(keyOf(`deleted/${random.pick(keys)}`)),
      ),
    'gRPC large put': putLarge,
    'gRPC large get': (caller) => storedLarge(caller).then(() => get(`large${caller}`)),
    'gRPC JSON put': putJson,
    'gRPC JSON get': (caller) => storedJson(caller).then(() => get(`json${caller}`)),
    'gRPC increment': (caller) =>
      promisify(stub.increment.bind(stub))(IncrementRequest.create(keyOf(`counter${caller}`))),
    'gRPC expire': (caller) =>
      promisify(stub.expire.bind(stub))(ExpireRequest.create({ ttl, ...keyOf(`key${caller}`) })),
    'gRPC short list': (caller) => list(shortPrefix(caller)),
    'gRPC long list': (caller) => list(longPrefix(caller)),
  } satisfies Record<string, Workload>;
}

/** Calls of LockService. */
export function grpcLockWorkloads(address: string) {
  const stub = new LockServiceClient(address, credentials.createInsecure());
  const acquire = async (name: string) => {
    const request = AcquireRequest.create({ name, ttl });
    const responses: AcquireResponse[] = await stub.acquire(request).toArray();
    const last = responses.at(-1);
    assert.ok(last?.acquired);
    return { lease: last.lease };
  };
  const lock = async (name: string) => promisify(stub.release.bind(stub))(await acquire(name));
  const leaseOf = perCaller((caller) => acquire(`renewed${caller}`));
  return {
    'gRPC lock': (caller) => lock(`grpc-lock${caller}`),
    'gRPC contended lock': (caller) => lock(`grpc-shared${caller % 4}`),
    'gRPC renewal': async (caller) => promisify(stub.renew.bind(stub))(await leaseOf(caller)),
  } satisfies Record<string, Workload>;
}

/** Calls of ClusterService. */
export function grpcClusterWorkloads(address: string) {
  const stub = new ClusterServiceClient(address, credentials.createInsecure());
  return {
    'gRPC entry scan': () => stub.listEntries(ListEntriesRequest.create({ limit: 100 })).toArray(),
  } satisfies Record<string, Workload>;
}
