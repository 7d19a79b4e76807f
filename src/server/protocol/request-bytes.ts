import { recordBytes } from '../../model/versioned-value.ts';
import type { ReplicaRequest } from './replica-messages.ts';

const noKey = new Uint8Array();

/** The size of the keys and records that a request carries. */
export function requestBytes(request: ReplicaRequest): number {
  if ('keys' in request) {
    return request.keys.reduce((bytes, key) => bytes + recordBytes(key, undefined), 0);
  }
  if ('records' in request) {
    return request.records.reduce((bytes, { key, record }) => bytes + recordBytes(key, record), 0);
  }
  if ('compared' in request) {
    return request.compared.reduce((bytes, { key }) => bytes + recordBytes(key, undefined), 0);
  }
  const record = 'record' in request ? request.record : undefined;
  return recordBytes(
    'key' in request ? request.key : noKey,
    'proposal' in request ? request.proposal : record,
  );
}
