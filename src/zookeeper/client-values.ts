import {
  ACL,
  type ClientLong,
  type ClientOperationResult,
  type ClientStat,
  type ClientTransaction,
  Id,
  Permission,
} from 'node-zookeeper-client';
import { asBuffer } from '../base/bytes.ts';
import type { Stat, ZnodeMode, ZnodeOperation } from './connection.ts';

/**
 * Converts 64-bit numbers, stats and transactions to and from the types of node-zookeeper-client.
 * The library represents longs as Buffers, which `===` cannot compare, and its transactions treat
 * version 0 as "any version".
 */
export const anyVersion = -1;

const modes: Readonly<Record<ZnodeMode, number>> = {
  persistent: 0,
  ephemeral: 1,
  'ephemeral-sequential': 3,
};

export function toModeNumber(mode: ZnodeMode): number {
  return modes[mode];
}

export function fromLong(long: ClientLong): bigint {
  return long.readBigInt64BE();
}

export function toLong(value: bigint): ClientLong {
  const long = Buffer.alloc(8);
  long.writeBigInt64BE(value);
  return long;
}

export function fromClientStat(stat: ClientStat): Stat {
  return {
    czxid: fromLong(stat.czxid),
    createdMs: Number(fromLong(stat.ctime)),
    version: stat.version,
    ephemeralOwner: fromLong(stat.ephemeralOwner),
  };
}

/** Unrestricted access, for znodes created without credentials. */
const openAccess = [new ACL(Permission.ALL, Id.ANYONE_ID_UNSAFE)];
/** Anyone may read, but only clients with the same credentials may write. */
const guardedAccess = [
  new ACL(Permission.READ, Id.ANYONE_ID_UNSAFE),
  new ACL(Permission.ALL, Id.AUTH_IDS),
];

/** The access control list of new znodes. */
export function accessOf(isGuarded: boolean): ACL[] {
  return isGuarded ? guardedAccess : openAccess;
}

/** Adds the operations to a transaction of the client. */
export function toTransaction(
  transaction: ClientTransaction,
  access: ACL[],
  operations: readonly ZnodeOperation[],
): ClientTransaction {
  for (const operation of operations) {
    const { kind, path } = operation;
    if (kind === 'create') {
      transaction.create(path, asBuffer(operation.data), access, modes[operation.mode]);
      continue;
    }
    transaction.remove(path, anyVersion);
    // Set afterwards, because as an argument 0 means any version.
    const added = transaction.ops.at(-1);
    if (added) added.version = operation.version ?? anyVersion;
  }
  return transaction;
}

/** Names the operation that failed a transaction, for error messages. */
export function describeFailed(
  operations: readonly ZnodeOperation[],
  results: readonly ClientOperationResult[] | undefined,
): string {
  const index = results?.findIndex(({ err }) => err !== undefined && err !== 0) ?? -1;
  const failed = operations[index];
  return failed ? `operation ${index}: ${failed.kind} ${failed.path}` : 'transaction';
}
