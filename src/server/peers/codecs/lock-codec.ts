/** The codec for the forwarded lock calls of peer.proto. */

import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  LockCall,
  LockResult,
  type PeerRequest,
} from '../../../../generated/quorate/internal/v1/peer.ts';
import { parseVersion } from '../../../model/version.ts';
import type { LockReply, LockRequest } from '../../protocol/lock-messages.ts';
import { requestTags as tags } from './field-tags.ts';
import { check, type PeerReader, validKey } from './peer-record-codec.ts';

export function writeLockRequest(writer: BinaryWriter, request: LockRequest): void {
  if ('key' in request) writer.uint32(tags.key).bytes(request.key);
  if ('round' in request) writer.uint32(tags.round).fixed64(request.round);
  if ('sender' in request) writer.uint32(tags.sender).string(request.sender);
  const token = 'version' in request ? request.version : '';
  const call = { ttlMs: 0, holder: '', token, ...request };
  LockCall.encode(call, writer.uint32(tags.lock).fork()).join();
}

/** Validates a decoded lock call. */
export function lockRequestOf(
  operation: LockRequest['operation'],
  { key, round, sender = '', lock }: PeerRequest,
): LockRequest {
  check(lock !== undefined, 'a lock call without arguments');
  const { ttlMs, firstTtlMs, label, waiterId, holder, token: version } = lock;
  if (operation === 'cancel-acquire') return { operation, round };
  if (operation === 'offer-lock') return { operation, round, holder };
  check(ttlMs > 0 && firstTtlMs !== 0, 'a lock call without a TTL');
  if (operation === 'acquire-lock')
    return { operation, sender, round, key: validKey(key), ttlMs, firstTtlMs, label, waiterId };
  check(parseVersion(version) !== undefined, 'a lease with an invalid token');
  return { operation, key: validKey(key), holder, version, ttlMs };
}

export function writeLockResult(writer: BinaryWriter, { isHeld, grant }: LockReply): void {
  const { holder = '', version: token = '', validForMs } = grant ?? {};
  LockResult.encode({ isHeld, holder, token, validForMs }, writer.fork()).join();
}

export function readLockResult(reader: PeerReader): LockReply {
  const { isHeld, holder, token: version, validForMs } = LockResult.decode(reader, reader.uint32());
  if (holder === '') return { outcome: 'lock', isHeld };
  check(parseVersion(version) !== undefined, 'a grant with an invalid token');
  return { outcome: 'lock', isHeld, grant: { holder, version, validForMs } };
}
