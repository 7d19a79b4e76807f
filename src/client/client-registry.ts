/** Lets an adapter find its client, even if the two come from different builds or bundles of this library. */
import type { OpenWork } from '../runtime/open-work.ts';

/** What a client offers to adapters besides its public methods. */
export interface ClientRecord {
  /** The name of a member that differs from the class's declaration; `constructor` for a subclass. */
  replacedMember(): string | undefined;
  /** The calls that adapters have queued, for which a closing client waits. */
  readonly queuedCalls: OpenWork;
}

const globalName = Symbol.for('quorate.clients');

/** Every `QuorateClient` of the process. */
export const clientRegistry: WeakMap<object, ClientRecord> =
  Reflect.get(globalThis, globalName) ?? new WeakMap();
Reflect.defineProperty(globalThis, globalName, { value: clientRegistry, configurable: true });
