import { ClusterServiceService as cluster } from '../../generated/quorate/v1/cluster.ts';
import { KeyValueServiceService as keyValue } from '../../generated/quorate/v1/key_value.ts';
import { LockServiceService as locks } from '../../generated/quorate/v1/lock.ts';
import { TrafficServiceService as traffic } from '../../generated/quorate/v1/traffic.ts';
import { decodeImport } from './entry-proto.ts';
import { encodeListed } from './listed-codec.ts';
import { decodeAcquire, decodeLeaseRequest, encodeAcquired, encodeRenewed } from './lock-proto.ts';
import { encodeRequest } from './outgoing-request.ts';
import { decodeStrictly, type StrictDecoder } from './protobuf.ts';
import { decodeList, decodeWatch, encodeWatchEvents } from './range-proto.ts';
import { decodeRequest, type KeyRequestKind } from './request-codec.ts';
import { encodeExpiry, encodeResult, encodeSum } from './result-codec.ts';
import { decodeSampleQuery, encodeTrafficReport } from './traffic-proto.ts';

/**
 * An entry in the method table, the single definition of each public method: its generated path and
 * types, its codecs, and properties that protobuf cannot express. Servers, clients, authorization
 * and metrics all use the table.
 */
export interface Method<Request, Response> {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
  /** Whether the method changes data, so that an interrupted call may have been applied. */
  readonly isWrite: boolean;
}

/**
 * The permission that a method requires. `read` and `write` apply to the request's keys, every user
 * has `status`, and `each` authorizes the calls in a stream individually.
 */
export type Verb = 'read' | 'write' | 'status' | 'admin' | 'each';

interface Definition {
  readonly requestDeserialize: (bytes: Buffer) => unknown;
}

const read = { isWrite: false, verb: 'read' } as const;
const write = { isWrite: true, verb: 'write' } as const;
const status = { isWrite: false, verb: 'status' } as const;
const inspect = { isWrite: false, verb: 'admin' } as const;
const manage = { isWrite: true, verb: 'admin' } as const;

/** All methods of the public services. */
export const methods = {
  get: { ...keyValue.get, ...keyCodec('get'), ...read },
  put: { ...keyValue.put, ...keyCodec('put'), ...write },
  delete: { ...keyValue.delete, ...keyCodec('delete'), ...write },
  increment: {
    ...keyValue.increment,
    ...keyCodec('increment'),
    responseSerialize: encodeSum,
    ...write,
  },
  expire: { ...keyValue.expire, ...keyCodec('expire'), responseSerialize: encodeExpiry, ...write },
  list: {
    ...keyValue.list,
    requestDeserialize: decodeList,
    responseSerialize: encodeListed,
    ...read,
  },
  watch: {
    ...keyValue.watch,
    requestDeserialize: decodeWatch,
    responseSerialize: encodeWatchEvents,
    ...read,
  },
  // Pipeline sessions decode each call themselves.
  pipeline: { ...keyValue.pipeline, ...bytesCodec(), isWrite: true, verb: 'each' },
  acquire: {
    ...locks.acquire,
    requestDeserialize: decodeAcquire,
    responseSerialize: encodeAcquired,
    ...write,
  },
  renew: {
    ...locks.renew,
    requestDeserialize: decodeLeaseRequest,
    responseSerialize: encodeRenewed,
    ...write,
  },
  release: { ...locks.release, requestDeserialize: decodeLeaseRequest, ...write },
  describeCluster: { ...strict(cluster.describeCluster), ...status },
  locateKey: { ...strict(cluster.locateKey), ...status },
  listEntries: { ...strict(cluster.listEntries), ...inspect },
  listHints: { ...strict(cluster.listHints), ...inspect },
  dropHints: { ...strict(cluster.dropHints), ...manage },
  snapshot: { ...strict(cluster.snapshot), ...inspect },
  exportEntries: { ...strict(cluster.exportEntries), ...inspect },
  changeRing: { ...strict(cluster.changeRing), ...manage },
  importEntries: { ...cluster.importEntries, requestDeserialize: decodeImport, ...manage },
  sampleTraffic: {
    ...traffic.sampleTraffic,
    requestDeserialize: decodeSampleQuery,
    responseSerialize: encodeTrafficReport,
    ...inspect,
  },
} as const;

/** The full names of the public services, such as `quorate.v1.LockService`. */
export const serviceNames: readonly string[] = [
  ...new Set(Object.values(methods).map(({ path }) => path.slice(1, path.lastIndexOf('/')))),
];

const writes: ReadonlySet<string> = new Set(
  Object.values(methods).flatMap(({ path, isWrite }) => (isWrite ? path : [])),
);

/** Whether the method at `path` changes data. Health and reflection never do. */
export function isWritePath(path: string): boolean {
  return writes.has(path);
}

/** Single-key requests use hand-written codecs for speed. */
function keyCodec(kind: KeyRequestKind) {
  return {
    requestSerialize: encodeRequest,
    requestDeserialize: (bytes: Buffer) => decodeRequest(kind, bytes),
    responseSerialize: encodeResult,
  };
}

function bytesCodec() {
  const asIs = (bytes: Buffer): Buffer => bytes;
  return {
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
}

/** Makes a generated method reject malformed requests, including invalid UTF-8. */
function strict<Generated extends Definition>(method: Generated): Generated {
  // Generated decoders also accept a reader instead of bytes.
  const decoder = method.requestDeserialize as unknown as StrictDecoder<unknown>;
  return { ...method, requestDeserialize: (bytes: Buffer) => decodeStrictly(decoder, bytes) };
}
