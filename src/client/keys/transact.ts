/** Sends one transaction, and learns an unknown outcome from its receipt. */
import {
  TransactRequest,
  type TransactStep as WireStep,
} from '../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { drawId } from '../../runtime/random.ts';
import { outgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import { namingStep, outgoingTransaction } from '../../wire/codecs/transaction-proto.ts';
import { type PlainKey, spellingToWire } from '../../wire/key-proto.ts';
import { encodeMessage } from '../../wire/protobuf/protobuf.ts';
import { wholeTtl } from '../../wire/ttl-proto.ts';
import { outgoingValue, type PlainValue } from '../../wire/value-proto.ts';
import { durationToWire, timestampToWire } from '../../wire/version-proto.ts';
import type { CallResponse } from '../routing/call-attempt.ts';
import type { Calls } from '../routing/calls.ts';
import { exactValueForm, type TransactOutcome } from '../transport/responses.ts';
import { checkOneExpiry, checkOptions, stepFields } from './checked-arguments.ts';
import type { ViewAccess } from './client-key-view.ts';
import { anyKind, text } from './codec.ts';
import { type Conditions, conditionalOf } from './conditions.ts';
import type { KeyView, TransactOptions, TransactStep, WriteOptions } from './key-view.ts';

/** A client's calls and views, with the checked options of one transaction. */
export interface TransactContext extends TransactOptions {
  readonly calls: Calls;
  readonly timeoutMs: number;
  /** Without a view, gives access to the client's own keys. */
  access<T>(view?: KeyView<T>): ViewAccess<T>;
}

/** A put, or a delete if `value` is `undefined`. */
export interface Write extends Pick<WriteOptions, 'ttlMs' | 'expireTimeMs'> {
  readonly value: PlainValue | undefined;
}

/** A step whose key has its prefix, and whose value is encoded. */
export interface Step extends Conditions {
  readonly key: PlainKey;
  readonly write?: Write | undefined;
}

const receiptTtlMs = 3_600_000;
const receiptOf = (state: string) => ({ value: text.encode(state), ttlMs: receiptTtlMs });
const applied = (versions: readonly string[]) => ({ applied: true, versions }) as const;

/** Implements `QuorateClient.transact`. @throws QuorateError */
export async function transact(
  context: TransactContext,
  given: readonly TransactStep[],
): Promise<TransactOutcome<unknown>> {
  if (!Array.isArray(given)) throw QuorateError.invalid('steps', 'steps must be an array');
  const steps = Array.from(given, (step, index) =>
    namingStep(index, () => checkStep(context, step)),
  );
  const outcome = await commit(context, steps, context.timeoutMs);
  if (outcome.applied) return outcome;
  const { current, unmetStep } = outcome;
  return { ...outcome, current: { ...current, value: steps[unmetStep]?.decode(current.value) } };
}

function checkStep({ access }: TransactContext, given: TransactStep) {
  const step = checkOptions(given, stepFields, "{ key: 'a', put: 1 }");
  const { ttlMs, expireTimeMs } = step;
  const isPut = 'put' in step;
  if (isPut && step.delete)
    throw QuorateError.invalid('put', 'give either put or delete, not both');
  if (!isPut && (ttlMs ?? expireTimeMs) !== undefined)
    throw QuorateError.invalid('put', 'ttlMs and expireTimeMs need a put', 'INVALID_TTL');
  checkOneExpiry(step);
  conditionalOf(step);
  const view = access(step.view);
  const key = view.fullKey(step.key);
  const value = isPut ? view.encode(step.put) : undefined;
  const write = isPut || step.delete ? { value, ttlMs, expireTimeMs } : undefined;
  return { ...step, key, write, decode: (stored?: PlainValue) => view.decode(stored, key) };
}

/** Sends the steps. With a receipt, sends them again once an uncertain attempt is cancelled. */
export async function commit(context: TransactContext, steps: readonly Step[], timeoutMs: number) {
  const { calls, receipt, signal } = context;
  if (!receipt || !steps.some(({ write }) => write)) return send(context, steps, timeoutMs);
  const deadlineMs = calls.clock.monotonicMs() + timeoutMs;
  // The second half of the timeout is kept for the check of an attempt that times out.
  const leftMs = () => deadlineMs - timeoutMs / 2 - calls.clock.monotonicMs();
  for (let tries = 0; ; tries++) {
    const key = receipt.prefix + drawId(calls.random);
    const all = [...steps, { key, ifAbsent: true, write: receiptOf('applied') } as const];
    const sentAtMs = calls.clock.realtimeMs();
    const sent = await send(context, all, leftMs()).catch(QuorateError.from);
    if (!(sent instanceof Error)) return sent.applied ? applied(sent.versions.slice(0, -1)) : sent;
    if (await hasApplied(context, sent, { key, sentAtMs, deadlineMs })) {
      await awaitStores(context, steps, deadlineMs);
      return applied([]);
    }
    await pause(calls, Math.min(jitteredBackoffMs(calls, tries), leftMs()), signal);
    if (sent.retryable && leftMs() > 0) continue;
    const message = `the transaction failed with ${sent.code}, and its cancelled receipt proves that it was not applied`;
    throw new QuorateError(sent.code, { ...sent.details, mayHaveApplied: false }, message, sent);
  }
}

/** A receipt can be stored before the other records, which watches and snapshots would then lack. A get waits for them. */
function awaitStores({ calls, signal }: TransactContext, steps: readonly Step[], endMs: number) {
  const timeoutMs = endMs - calls.clock.monotonicMs();
  const get = async ({ key }: Step) =>
    calls.make(outgoingRequest('get', key, undefined, 'QUORUM', {}), timeoutMs, signal, () => true);
  return Promise.allSettled(steps.filter(({ write }) => write).map(get));
}

/**
 * Cancels the receipt of an uncertain attempt, unless the attempt has created it.
 *
 * @throws the attempt's error if that was certain, or if the outcome stays unknown.
 */
async function hasApplied(
  { calls, signal }: TransactContext,
  error: QuorateError,
  { key, sentAtMs, deadlineMs }: { key: string; sentAtMs: number; deadlineMs: number },
): Promise<boolean> {
  if (!error.mayHaveApplied) throw error;
  const { value, ...expiry } = receiptOf('cancelled');
  const put = outgoingRequest('put', key, outgoingValue(value), 'QUORUM', expiry, {});
  const state = await calls
    .make(put, deadlineMs - calls.clock.monotonicMs(), signal, (response) => response.outcome())
    .then(
      ({ current }) => (current ? current.value && anyKind.decode(current.value) : 'cancelled'),
      () => undefined,
    );
  // A receipt can expire while this machine is suspended. Half its TTL allows for clock skew.
  const isFresh = calls.clock.realtimeMs() - sentAtMs < receiptTtlMs / 2;
  if (state === 'applied' || (state === 'cancelled' && isFresh)) return state === 'applied';
  throw new QuorateError(error.code, { ...error.details, receipt: key }, error.message, error);
}

async function send(context: TransactContext, steps: readonly Step[], timeoutMs: number) {
  const request = { steps: steps.map(stepToWire), jsonAsText: true };
  const { call } = outgoingTransaction(
    encodeMessage((writer) => TransactRequest.encode(request, writer)),
  );
  const take = (response: CallResponse) => response.outcome() as TransactOutcome<PlainValue>;
  return context.calls.make(call, timeoutMs, context.signal, take);
}

function stepToWire({ key, ifAbsent, ifPresent, ifVersion, write }: Step): WireStep {
  const step: WireStep = { keyForm: spellingToWire(key), condition: undefined, write: undefined };
  if (ifVersion) step.condition = { $case: 'ifVersion', value: ifVersion };
  if (ifAbsent) step.condition = { $case: 'ifAbsent', value: true };
  if (ifPresent) step.condition = { $case: 'ifPresent', value: true };
  if (!write?.value) return { ...step, write: write && { $case: 'delete', value: true } };
  const ttl = write.ttlMs === undefined ? undefined : durationToWire(wholeTtl(write.ttlMs));
  const expireTime = timestampToWire(write.expireTimeMs && Math.ceil(write.expireTimeMs));
  const value = { valueForm: exactValueForm(write.value), ttl, expireTime };
  return { ...step, write: { $case: 'put', value } };
}
