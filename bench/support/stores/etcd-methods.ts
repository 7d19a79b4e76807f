/** The etcd methods that the benchmarks call, with the response fields that they read. */
import { createRequire } from 'node:module';
import { fromJSON, loadSync, type MethodDefinition } from '@grpc/proto-loader';
import type { ILeaseGrantResponse, IPutResponse, IRangeResponse, ITxnResponse } from 'etcd3';

// The etcd3 package does not include the definition of the lock service.
const lockPackage = {
  Lock: {
    methods: {
      Lock: { requestType: 'Request', responseType: 'Response', comment: '' },
      Unlock: { requestType: 'Request', responseType: 'Response', comment: '' },
    },
  },
  Request: { fields: { name: { type: 'bytes', id: 1 }, lease: { type: 'int64', id: 2 } } },
  Response: { fields: { key: { type: 'bytes', id: 2 } } },
};

const proto = createRequire(import.meta.url).resolve('etcd3/proto/rpc.proto');
const services = {
  ...loadSync(proto, { keepCase: true, longs: String, arrays: true }),
  ...fromJSON({ nested: { v3lockpb: { nested: lockPackage } } }),
};

type Method<Response> = MethodDefinition<object, Response>;

function method<Response>(service: string, name: string): Method<Response> {
  return (services[service] as Record<string, unknown>)[name] as Method<Response>;
}

export const etcdMethods = {
  range: method<IRangeResponse>('etcdserverpb.KV', 'Range'),
  put: method<IPutResponse>('etcdserverpb.KV', 'Put'),
  transaction: method<ITxnResponse>('etcdserverpb.KV', 'Txn'),
  grantLease: method<ILeaseGrantResponse>('etcdserverpb.Lease', 'LeaseGrant'),
  lock: method<{ readonly key: Buffer }>('v3lockpb.Lock', 'Lock'),
  /** Takes the key that `lock` returned as its `name`. */
  unlock: method<object>('v3lockpb.Lock', 'Unlock'),
} as const;
