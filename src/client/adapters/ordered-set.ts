import { AsyncResource } from 'node:async_hooks';
import { isDeepStrictEqual, types } from 'node:util';
import { afterEffect } from '../../base/execution.ts';
import { outgoingValue } from '../../wire/value-proto.ts';
import { type AnyValue, anyKind } from '../keys/codec.ts';
import type { CallOrder } from './call-order.ts';
import { enclose, enclosingSequence } from './nested-calls.ts';
import { isOutage } from './queue-failures.ts';

/**
 * Queues a write that replaces a key's value. Of adjacent waiting sets of one kind, only the last is sent,
 * unless the client is wrapped.
 *
 * @param send receives the value as it was at the time of this call.
 */
export function orderedSet<Value extends AnyValue>(
  order: CallOrder,
  {
    key,
    value,
    kind = 'set',
  }: { readonly key: string; readonly value: Value; readonly kind?: string },
  send: (value: Value) => Promise<unknown>,
): Promise<unknown> {
  const copy = validCopy(value, order.isWrapped) as Value | undefined;
  // An invalid set must fail alone. It is still sent, because a wrapper of the client may convert it.
  if (copy === undefined) return order.write([key], () => send(value));
  const sendCopy = () => send(copy);
  if (order.isWrapped) return sendEach(order, key, kind, sendCopy);
  return order.merge(key, kind, sendCopy, (sendLast) => sendLast());
}

type Send = () => Promise<unknown>;

/** Sends the waiting sets concurrently, so that a burst stays fast, except that the last follows the others. */
async function sendEach(order: CallOrder, key: string, kind: string, send: Send): Promise<void> {
  let own: Promise<unknown> | undefined;
  const sendOwn = AsyncResource.bind((sequence: number) => {
    own = enclose(sequence, send);
    return own;
  });
  const last = order.merge(key, kind, sendOwn, async (sendLast, all) => {
    const sequence = enclosingSequence();
    if (all.length === 1) return sendLast(sequence);
    const outcomes = await Promise.allSettled(all.slice(0, -1).map((sendOne) => sendOne(sequence)));
    const stored = all.filter((_, index) => outcomes[index]?.status === 'fulfilled');
    return sendLast(sequence).catch((error: unknown) => {
      if (isOutage(error)) throw error;
      // The others were applied in any order, so the latest of them is sent again.
      return stored.length > 1 && stored.at(-1)?.(sequence);
    });
  });
  await Promise.allSettled([last]);
  await (own ?? last);
  // If the final write has failed, the key may hold the value of any of the others.
  await afterEffect(last);
}

/** `undefined` if the client would reject the value. */
function validCopy(value: AnyValue, isWrapped: boolean): unknown {
  try {
    const stored = anyKind.encode(value);
    outgoingValue(stored);
    if (types.isUint8Array(value)) return Uint8Array.prototype.slice.call(value);
    // A wrapper with its own serializer may store what JSON omits, such as an undefined member.
    return (isWrapped ? tryClone(value) : undefined) ?? anyKind.decode(stored);
  } catch {
    return undefined;
  }
}

function tryClone(value: AnyValue): unknown {
  try {
    const clone = structuredClone(value);
    return isDeepStrictEqual(clone, value) ? clone : undefined;
  } catch {
    return undefined;
  }
}
