import { ClusterServiceService as cluster } from '../../generated/quorate/v1/cluster.ts';
import { KeyValueServiceService as keyValue } from '../../generated/quorate/v1/key_value.ts';
import { decodeImport } from './entry-proto.ts';
import { encodeListed } from './listed-codec.ts';
import { encodeRequest } from './outgoing-request.ts';
import { decodeStrictly, type StrictDecoder } from './protobuf.ts';
import { decodeList, decodeWatch, encodeNews } from './range-proto.ts';
import { decodeRequest, type KeyRequestKind } from './request-codec.ts';
import { encodeResult, encodeSum } from './result-codec.ts';

/**
 * The one definition of each public method: path, kind and types as the contract has them, the codecs
 * of both sides, and what the contract cannot say. Nodes bind a handler to each, clients call by it,
 * and whoever treats some methods unlike others asks here.
 */
export interface Method<Request, Response> {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
  /** Whether it changes what is stored: a call that was cut off may then have been applied. */
  readonly isWrite: boolean;
}

/**
 * What somebody must be allowed to do who calls a method. `read` and `write` are about the keys of the
 * request, `status` is for every user, and `each` for methods whose calls are looked at one by one.
 */
export type Verb = 'read' | 'write' | 'status' | 'admin' | 'each';

interface Definition {
  readonly requestDeserialize: (bytes: Buffer) => unknown;
}

const read = { isWrite: false, verb: 'read' } as const;
const write = { isWrite: true, verb: 'write' } as const;
const look = { isWrite: false, verb: 'status' } as const;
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
  list: {
    ...keyValue.list,
    requestDeserialize: decodeList,
    responseSerialize: encodeListed,
    ...read,
  },
  watch: {
    ...keyValue.watch,
    requestDeserialize: decodeWatch,
    responseSerialize: encodeNews,
    ...read,
  },
  // Its messages are taken apart call by call.
  pipeline: { ...keyValue.pipeline, ...bytesCodec(), isWrite: true, verb: 'each' },
  describeCluster: { ...strict(cluster.describeCluster), ...look },
  locateKey: { ...strict(cluster.locateKey), ...look },
  listEntries: { ...strict(cluster.listEntries), ...inspect },
  listHints: { ...strict(cluster.listHints), ...inspect },
  dropHints: { ...strict(cluster.dropHints), ...manage },
  snapshot: { ...strict(cluster.snapshot), ...inspect },
  exportEntries: { ...strict(cluster.exportEntries), ...inspect },
  changeRing: { ...strict(cluster.changeRing), ...manage },
  importEntries: { ...cluster.importEntries, requestDeserialize: decodeImport, ...manage },
} as const;

const writes: ReadonlySet<string> = new Set(
  Object.values(methods).flatMap(({ path, isWrite }) => (isWrite ? path : [])),
);

/** Whether the method at a path changes what is stored. Services that are not ours store nothing. */
export function isWritePath(path: string): boolean {
  return writes.has(path);
}

/** Requests for one key do without generated objects where speed counts. */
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

/** The same method, except that requests with text that is not UTF-8 are refused. */
function strict<Generated extends Definition>(method: Generated): Generated {
  // The generated decoders also take a reader in the place of the bytes.
  const decoder = method.requestDeserialize as unknown as StrictDecoder<unknown>;
  return { ...method, requestDeserialize: (bytes: Buffer) => decodeStrictly(decoder, bytes) };
}
