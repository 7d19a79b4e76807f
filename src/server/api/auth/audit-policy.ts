/** Decides which authorized calls are audited, and with which details. */
import {
  type ChangeRingRequest,
  ChangeRingRequest_Action,
  type ImportEntriesRequest,
} from '../../../../generated/quorate/v1/cluster.ts';
import { startsWith } from '../../../base/bytes.ts';
import { keyBytesMax } from '../../../base/limits.ts';
import { formatKey } from '../../../config/key-spelling.ts';
import { type KeySpelling, keyBytes } from '../../../model/key-bytes.ts';
import type { TransactionRequest } from '../../../model/transaction.ts';
import type { LogData } from '../../../runtime/logger.ts';
import { enumWords } from '../../../wire/enum-words.ts';
import { plainKeyFromWire } from '../../../wire/key-proto.ts';
import { methods } from '../../../wire/schema/methods.ts';
import type { Handlers } from '../request/engine.ts';

/** Returns the details of each audit event for a request. */
type AuditPolicy = (request: never) => readonly LogData[];

const ringActions = enumWords(ChangeRingRequest_Action).words;

/**
 * Returns the policy of a method, or `undefined` if the method is never audited.
 *
 * @param prefixes writes of keys under these prefixes are audited.
 */
export function auditPolicy(
  name: keyof Handlers,
  prefixes: readonly KeySpelling[],
): AuditPolicy | undefined {
  const { verb } = methods[name];
  const encoded = prefixes.map(keyBytes);
  const writeEvents = (key: Uint8Array): LogData[] =>
    encoded.some((prefix) => startsWith(key, prefix))
      ? [{ key: formatKey(key.subarray(0, keyBytesMax)) }]
      : [];
  if (prefixes.length > 0 && name === 'transact') {
    return ({ steps }: TransactionRequest) =>
      steps.flatMap(({ key, write }) => (write === undefined ? [] : writeEvents(key)));
  }
  if (prefixes.length > 0 && verb === 'write') {
    return ({ key }: { readonly key: Uint8Array }) => writeEvents(key);
  }
  if (prefixes.length > 0 && name === 'importEntries') {
    return ({ entries, dryRun }: ImportEntriesRequest) => {
      const keys = dryRun ? [] : entries.map(({ keyForm }) => keyBytes(plainKeyFromWire(keyForm)));
      return [{}, ...keys.flatMap(writeEvents)];
    };
  }
  if (name === 'changeRing') return ringEvents;
  return verb === 'admin' ? () => [{}] : undefined;
}

function ringEvents({ action, node, planId }: ChangeRingRequest): readonly LogData[] {
  return [{ action: ringActions[action], member: node || undefined, planId: planId || undefined }];
}
