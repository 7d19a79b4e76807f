/** The server's codecs for LockService. */
import { createHash } from 'node:crypto';
import {
  AcquireRequest,
  AcquireResponse,
  Lease_Kind,
  RenewRequest,
  RenewResponse,
} from '../../../generated/quorate/v1/lock.ts';
import { asBuffer, decodeText, encodeText } from '../../base/bytes.ts';
import { isKeyLength } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import {
  labelBytesMax,
  leaderTtlMsDefault,
  leaseMsMin,
  lockTtlMsDefault,
} from '../../locks/grant.ts';
import { isLeaseKey, leaseMsMax } from '../../model/lease.ts';
import type {
  AcquireQuery,
  AcquireResult,
  LeaseHandle,
  Validity,
} from '../../model/lock-request.ts';
import { waitersSuffix } from '../../model/queue-state.ts';
import { parseVersion } from '../../model/version.ts';
import { requestShapes } from '../protobuf/message-shapes.ts';
import { decodeStrictly } from '../protobuf/protobuf.ts';
import { durationToMs, durationToWire } from '../version-proto.ts';

/** Leaves space in the key for the prefix and the queue's suffix. */
const nameBytesMax = 1_000;
const waiterIdBytesMax = 64;

/** @throws QuorateError naming the invalid field. */
export function decodeAcquire(bytes: Buffer): AcquireQuery {
  const request = decodeStrictly(AcquireRequest.decode, bytes, requestShapes.acquire);
  const { name, kind } = request;
  const isFair = kind !== Lease_Kind.LEADER;
  if (isFair && kind !== Lease_Kind.LOCK && kind !== Lease_Kind.UNSPECIFIED)
    throw QuorateError.invalid('kind', `kind is ${kind}: expected LOCK or LEADER`);
  if (optionalText('name', name, nameBytesMax) === undefined)
    throw QuorateError.invalid('name', 'name is empty');
  const key = encodeText(`${isFair ? 'lock' : 'lead'}:${name}`);
  if (!isLeaseKey(key)) throw QuorateError.invalid('name', `name ends with ${waitersSuffix}`);
  const ttlMs =
    optionalTtlMs('ttl', request.ttl) ?? (isFair ? lockTtlMsDefault : leaderTtlMsDefault);
  const firstTtlMs = optionalTtlMs('first_ttl', request.firstTtl);
  return {
    key,
    isFair,
    ttlMs,
    firstTtlMs: firstTtlMs && Math.min(firstTtlMs, ttlMs),
    label: optionalText('label', request.label, labelBytesMax),
    waiterId: optionalText('waiter_id', request.waiterId, waiterIdBytesMax),
    mayWait: !request.noWait,
  };
}

export function encodeAcquired({ lease, validForMs }: AcquireResult): Buffer {
  const response = {
    acquired: lease !== undefined,
    lease: lease === undefined ? '' : formatLease(lease),
    token: lease?.version ?? '',
    validFor: durationToWire(validForMs),
  };
  return asBuffer(AcquireResponse.encode(response).finish());
}

/** Decodes a RenewRequest or a ReleaseRequest. @throws QuorateError INVALID_ARGUMENT */
export function decodeLeaseRequest(bytes: Buffer): LeaseHandle {
  const { lease } = decodeStrictly(RenewRequest.decode, bytes);
  const handle = parseLease(lease);
  if (handle !== undefined) return handle;
  const problem = lease === '' ? 'is empty' : 'is malformed or incomplete';
  throw QuorateError.invalid('lease', `lease ${problem}: pass the lease from Acquire unchanged`);
}

export function encodeRenewed({ validForMs }: Validity): Buffer {
  const response = { held: validForMs !== undefined, validFor: durationToWire(validForMs) };
  return asBuffer(RenewResponse.encode(response).finish());
}

function optionalTtlMs(field: string, ttl: AcquireRequest['ttl']): number | undefined {
  const ms = durationToMs(ttl);
  if (ms === undefined) return undefined;
  if (isLeaseTtl(ms)) return Math.ceil(ms);
  throw QuorateError.invalid(field, `${field} is ${ms} ms: expected 2 s to 1 hour`, 'INVALID_TTL');
}

function optionalText(field: string, text: string, bytesMax: number): string | undefined {
  const bytes = Buffer.byteLength(text);
  if (bytes <= bytesMax) return text || undefined;
  throw QuorateError.invalid(field, `${field} has ${bytes} bytes, at most ${bytesMax} are allowed`);
}

function isLeaseTtl(ttlMs: unknown): boolean {
  return typeof ttlMs === 'number' && ttlMs >= leaseMsMin && ttlMs <= leaseMsMax;
}

/**
 * A lease is `1.PAYLOAD.CHECKSUM`, where 1 is the format and the payload is a JSON array in base64url.
 * It is no secret: permission to write the key is what allows a renewal or release.
 */
function formatLease({ clusterId, key, holder, version, ttlMs }: LeaseHandle): string {
  const fields = JSON.stringify([clusterId, decodeText(key), holder, version, ttlMs]);
  return withChecksum(Buffer.from(fields).toString('base64url'));
}

function withChecksum(payload: string): string {
  return `1.${payload}.${createHash('sha256').update(payload).digest('hex').slice(0, 8)}`;
}

function parseLease(text: string): LeaseHandle | undefined {
  if (text.length > leaseLengthMax) return undefined;
  const [, payload = ''] = text.split('.');
  if (text !== withChecksum(payload)) return undefined;
  try {
    const fields = JSON.parse(Buffer.from(payload, 'base64url').toString());
    const [clusterId, keyText, holder, version, ttlMs] = fields;
    if ([clusterId, keyText, holder, version].some((each) => typeof each !== 'string'))
      return undefined;
    const key = encodeText(keyText);
    const isValid = isLeaseKey(key) && isKeyLength(key.length) && parseVersion(version);
    return isValid && isLeaseTtl(ttlMs) && Number.isInteger(ttlMs)
      ? { clusterId, key, holder, version, ttlMs }
      : undefined;
  } catch {
    return undefined;
  }
}

/** JSON escapes can make a name six times as long. */
const leaseLengthMax = 16 * 1024;
