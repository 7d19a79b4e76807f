import { QuorateError } from '../../base/quorate-error.ts';

/**
 * Tracks the namespaces of the Keyv instances that use one store, and maps their keys.
 *
 * Keyv 5 normally prepends `namespace:` itself. Keys without it (`useKeyPrefix: false`, or no
 * namespace) get a prefix from the store, so that `clear` finds them. So do all keys of Keyv 6, which
 * never sets this store's namespace.
 */
export class KeyvNamespaces {
  readonly #all = new Set<string | undefined>();
  #current: string | undefined;
  #instances = 0;

  get current(): string | undefined {
    return this.#current;
  }

  set current(namespace: string | undefined) {
    if (this.#instances <= 1) this.#all.clear();
    this.#all.add(namespace);
    this.#current = namespace;
  }

  /** Records another Keyv instance, which sets its namespace next. */
  addInstance(): void {
    this.#instances++;
  }

  isPrefixed(key: string): boolean {
    return [...this.#all].some((namespace) => namespace && String(key).startsWith(`${namespace}:`));
  }

  /**
   * Keyv does not tell a store which instance calls it, so with several namespaces `clear` could
   * empty the wrong one.
   *
   * @throws QuorateError CONFIGURATION
   */
  requireSingle(): void {
    if (this.#all.size <= 1) return;
    const names = [...this.#all].map((namespace) => JSON.stringify(namespace ?? '')).join(', ');
    const message = `clear() is ambiguous because the namespaces ${names} share one store: call keyvStore(client) once for each Keyv`;
    throw new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
  }
}

/** Where a namespace keeps its keys. */
export function keyvLayout(namespace: string | undefined): {
  /** Prefix of all its keys. */
  readonly prefix: string;
  /** Prefix of the keys that Keyv passed without the namespace. */
  readonly unprefixed: string;
  /** Written by `clear`, so that `migrateKeyvKeys` ignores the raw keys of 0.1.0. */
  readonly clearedKey: string;
} {
  const prefix = namespace ? `${namespace}:` : 'keyv#';
  return { prefix, unprefixed: `${prefix}#unprefixed:`, clearedKey: `${prefix}#quorate-cleared` };
}
