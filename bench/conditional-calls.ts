import { BinaryWriter } from '@bufbuild/protobuf/wire';
import type { QuorateClient } from '../src/client/index.ts';
import { fieldOf, numberOf, numberTag, tag } from './fields.ts';

/** Writes a key if it is still the version that was seen last; `undefined` means "if it is absent". */
export type WriteIf<Version> = (
  key: Buffer,
  seen: Version | undefined,
) => Promise<{ readonly isApplied: boolean; readonly version: Version | undefined }>;

/** The last version this thread saw, by server and key. Carried over between loads. */
const seenOf = new Map<string, Map<string, unknown>>();

/**
 * Builds a compare-and-set loop that retries with the version returned by each conflict. One
 * measured call lasts until the write succeeds.
 */
export function callsUntilWritten<Version>(server: string, writeIf: WriteIf<Version>) {
  const seen = (seenOf.get(server) ?? new Map()) as Map<string, Version | undefined>;
  seenOf.set(server, seen);
  return async (key: Buffer): Promise<boolean> => {
    const name = key.toString('latin1');
    for (;;) {
      const { isApplied, version } = await writeIf(key, seen.get(name));
      seen.set(name, version);
      if (isApplied) return true;
    }
  };
}

export function quorateWriteIf(client: QuorateClient, valueBytes: number): WriteIf<string> {
  const value = 'v'.repeat(valueBytes);
  return async (key, seen) => {
    const condition = seen === undefined ? ({ ifAbsent: true } as const) : { ifVersion: seen };
    const outcome = await client.put(key, value, condition);
    const { version } = outcome.applied ? outcome : outcome.current;
    return { isApplied: outcome.applied, version };
  };
}

/**
 * The same as a transaction of etcd, by its documented field numbers: TxnRequest has compare = 1,
 * success = 2, failure = 3; Compare has target = 2 (2 is MOD), key = 3, mod_revision = 6; RequestOp has
 * request_range = 1, request_put = 2.
 */
export function encodeTransaction(key: Buffer, seen: number, valueBytes: number): Buffer {
  const put = new BinaryWriter().uint32(tag(1)).bytes(key);
  put.uint32(tag(2)).bytes(Buffer.alloc(valueBytes, 'v'));
  const range = new BinaryWriter().uint32(tag(1)).bytes(key);
  const compare = new BinaryWriter().uint32(numberTag(2)).int32(2).uint32(tag(3)).bytes(key);
  compare.uint32(numberTag(6)).int64(seen);
  const writer = new BinaryWriter().uint32(tag(1)).bytes(compare.finish());
  writer.uint32(tag(2)).bytes(new BinaryWriter().uint32(tag(2)).bytes(put.finish()).finish());
  writer.uint32(tag(3)).bytes(new BinaryWriter().uint32(tag(1)).bytes(range.finish()).finish());
  return Buffer.from(writer.finish());
}

/**
 * TxnResponse has header = 1 with revision = 3, succeeded = 2, responses = 3; each of those has
 * response_range = 1 with kvs = 2, and those mod_revision = 3.
 */
export function decodeTransaction(response: Uint8Array) {
  if (numberOf(response, 2) === 1) {
    return { isApplied: true, version: numberOf(fieldOf(response, 1), 3) };
  }
  const found = fieldOf(fieldOf(fieldOf(response, 3), 1), 2);
  return { isApplied: false, version: numberOf(found, 3) };
}
