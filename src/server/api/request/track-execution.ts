import { Execution } from '../../../base/execution.ts';
import { type Handlers, wrapHandlers } from './engine.ts';

/**
 * Runs the engine's handler of every changing method as the write of its call's {@link Execution}.
 * This must be the innermost wrapper: everything that a call passes earlier is admission. Each
 * protocol reports errors through the same Execution, so no layer in between can deny a write.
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
