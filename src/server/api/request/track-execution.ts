/**
 * Callers resend a request that was not applied, so a false "not applied" makes a write take effect
 * twice. If quotas, deadlines and encoders each chose the outcome of their own errors, any of them
 * could deny a write. Every protocol therefore reports errors through the call's {@link Execution}.
 *
 * Invariant: an error says "not applied" only if none of the call's writes was applied, has an
 * unknown outcome or is still running. See docs/adr/0031-write-outcomes.md.
 */

import { Execution } from '../../../base/execution.ts';
import { type Handlers, wrapHandlers } from './engine.ts';

/**
 * Runs the engine's handler of every changing method as the write of its call's {@link Execution}.
 * This must be the innermost wrapper: everything that a call passes earlier is admission.
 */
export function trackExecution(handlers: Handlers): Handlers {
  return wrapHandlers(handlers, {
    unary: (handle, { isWrite }) => {
      if (!isWrite) return handle;
      return (request, context) => {
        const { execution = new Execution() } = context;
        return execution.run(() => handle(request, context), isApplied);
      };
    },
    stream: (handle, { isWrite }) => {
      if (!isWrite) return handle;
      return async function* (request, context) {
        const { execution = new Execution() } = context;
        yield* await execution.run(() => toArray(handle(request, context)));
      };
    },
  });
}

/** Only the result of a failed condition is known to have changed nothing. */
function isApplied(response: unknown): boolean {
  return (response as { readonly isApplied?: boolean }).isApplied !== false;
}

/** A stream that changes something responds once it has finished. */
async function toArray<Item>(items: Iterable<Item> | AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}
