/**
 * Decodes the request of a server stream. A stream can stay open indefinitely, and the quotas count
 * streams rather than their bytes, so a stream may retain only a small decoded request. Decoding drops
 * unknown fields, and this module bounds the known fields that the codecs accept at any length.
 */
import type {
  ExportEntriesRequest,
  ListEntriesRequest,
  SnapshotRequest,
} from '../../../../generated/quorate/v1/cluster.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { keyBytesMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { WatchQuery } from '../../../model/range-request.ts';
import { keyFromWire } from '../../../wire/key-proto.ts';
import { methods } from '../../../wire/schema/methods.ts';
import type { Handlers } from './engine.ts';

/** Exceeds the position of a ring with 256 nodes and the longest names. */
const positionBytesMax = 32 * 1024;
/** `PATH_MAX` of Linux. */
const pathLengthMax = 4_096;

const bounds: Partial<Record<keyof Handlers, (request: never) => unknown>> = {
  watch: (query: WatchQuery): WatchQuery => {
    if (query.position === undefined || query.position.length <= positionBytesMax) return query;
    // Spaces separate a position's replicas. A watch that finds too few of them restarts.
    const head = asBuffer(query.position).subarray(0, positionBytesMax);
    return { ...query, position: Buffer.from(head.subarray(0, head.lastIndexOf(' '))) };
  },
  listEntries: (request: ListEntriesRequest): ListEntriesRequest => ({
    ...request,
    // Further bytes cannot change how the token compares with a key.
    pageToken: Buffer.from(request.pageToken.subarray(0, keyBytesMax + 1)),
  }),
  exportEntries: (request: ExportEntriesRequest): ExportEntriesRequest => {
    if (request.keyForm === undefined) return request;
    keyFromWire(request.keyForm);
    if (request.live !== false) return request;
    throw QuorateError.invalid('live', 'a resumed export is always live: omit the key, or live');
  },
  snapshot: (request: SnapshotRequest): SnapshotRequest => {
    if (request.directory.length <= pathLengthMax) return request;
    throw QuorateError.invalid('directory', 'directory is longer than the longest possible path');
  },
};

/** Returns a request that shares no memory with `message`. @throws QuorateError if it is invalid. */
export function decodeStreamRequest(name: keyof Handlers, message: Buffer): unknown {
  const request = methods[name].requestDeserialize(message);
  return bounds[name]?.(request as never) ?? request;
}
