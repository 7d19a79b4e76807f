import { trafficLists } from '../../model/traffic.ts';
import { recordBytes, type VersionedValue } from '../../model/versioned-value.ts';
import type { ReplicaReply, ReplicaRequest } from './replica-messages.ts';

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

/** The size of the keys and records that a reply carries. */
export function replyBytes(reply: ReplicaReply): number {
  switch (reply.outcome) {
    case 'ok':
      return recordBytes(noKey, reply.record);
    case 'prepared':
      return recordBytes(noKey, reply.record) + recordBytes(noKey, reply.proposal?.record);
    case 'slice':
      return reply.records.bytes.length;
    case 'listed':
      return sumOf(reply.keys) + sumOf(reply.corrupt.map((key) => ({ key })));
    case 'changes':
      return sumOf(reply.changes);
    case 'proposals':
      return sumOf(reply.proposals);
    case 'intents':
      return sumOf(reply.intents);
    case 'sample':
      return sumOf(
        trafficLists.flatMap((list) => reply[list].counts.map(({ name }) => ({ key: name }))),
      );
    default:
      return recordBytes(noKey, undefined);
  }
}

function sumOf(items: readonly { readonly key: Uint8Array; readonly record?: VersionedValue }[]) {
  return items.reduce((bytes, { key, record }) => bytes + recordBytes(key, record), 0);
}
