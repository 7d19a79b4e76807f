/** Entry point of `quorate/client`, the client library for applications. */
import '../runtime/require-node.ts';

export {
  QuorateError,
  type QuorateErrorCode,
  type QuorateErrorDetails,
} from '../base/quorate-error.ts';
export type { PutCondition } from '../locks/context.ts';
export type { ConsistencyLevel } from '../model/consistency-level.ts';
export { BulkWriteError, type KeyFailure } from './keys/bulk-write-error.ts';
export { type AnyValue, bytes, type Codec, json, type StoredValue, text } from './keys/codec.ts';
export type {
  BasicKeyView,
  CallOptions,
  ConnectOptions,
  DeleteCondition,
  ExpiringKeyView,
  ExpiryOptions,
  ExplainOptions,
  GetManyOptions,
  Key,
  KeyView,
  PutOptions,
  Transaction,
  TransactionView,
  TransactOptions,
  TransactStep,
  UpdateOptions,
  ViewOptions,
  WriteOptions,
} from './keys/key-view.ts';
export type { Mirror, MirrorChange, MirrorOptions } from './keys/mirror.ts';
export type {
  Change,
  ClosableIterable,
  ListedEntry,
  ListedKey,
  ListRange,
  WatchOptions,
  WatchRange,
} from './keys/range-options.ts';
export type { PutManyOptions } from './keys/write-many.ts';
export { QuorateClient } from './quorate-client.ts';
export type { Claimed, ClaimOptions } from './recipes/claim.ts';
export type { LeadOptions } from './recipes/lead.ts';
export type { HeldLock } from './recipes/lease.ts';
export type { LockOptions } from './recipes/lock.ts';
export type { RegisterOptions, Registration } from './recipes/registration.ts';
export type { Run, RunOnceOptions } from './recipes/run-once.ts';
export type {
  AttemptErrorEvent,
  CallEndEvent,
  CallStartEvent,
  TracedCall,
  TracedError,
} from './routing/call-trace.ts';
export type {
  Explanation,
  KeyEntry,
  Sum,
  TransactOutcome,
  WriteOutcome,
  Written,
} from './transport/responses.ts';
