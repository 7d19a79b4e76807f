import { decodeText, encodeText } from '../../base/bytes.ts';
import type { Change } from '../keys/range-options.ts';
import type { QuorateClient } from '../quorate-client.ts';
import { callListener } from '../transport/call-listener.ts';

/** unstorage's watch callback. */
export type OnChange = (event: 'update' | 'remove', key: string) => unknown;

/**
 * Reports changes under a prefix. Resolves once the watch is established, with a function that
 * stops it and rejects if it had failed.
 */
export function watchStorage(
  client: Pick<QuorateClient, 'watch'>,
  prefix: string,
  onChange: OnChange,
): Promise<() => Promise<void>> {
  const ending = new AbortController();
  let isEstablished = false;
  const versions = new KnownVersions((event, key) => {
    if (isEstablished) callListener(() => onChange(event, key.slice(prefix.length)));
  });
  return new Promise((resolve, reject) => {
    const stop = (): Promise<void> => {
      ending.abort();
      return following;
    };
    const follow = async (): Promise<void> => {
      // In bytes, because another writer's key may not be text.
      const range = { prefix: encodeText(prefix), includeCurrent: true };
      for await (const change of client.watch(range, { signal: ending.signal })) {
        versions.apply(change);
        if (change.type !== 'current') continue;
        isEstablished = true;
        resolve(stop);
      }
    };
    const following = follow();
    following.then(() => resolve(stop), reject);
  });
}

/** Remembers each key's version, to derive the changes that a restarted watch has missed. */
class KnownVersions {
  readonly #versions = new Map<string, string>();
  /** Keys not seen again since the last restart. */
  #unconfirmed = new Set<string>();
  readonly #emit: OnChange;

  constructor(emit: OnChange) {
    this.#emit = emit;
  }

  apply(change: Change<unknown, Uint8Array>): void {
    if (change.type === 'restart') this.#unconfirmed = new Set(this.#versions.keys());
    else if (change.type === 'current') for (const key of this.#unconfirmed) this.#remove(key);
    else {
      const key = decodeText(change.key);
      if (key === undefined) return;
      if (change.type === 'put') this.#update(key, change.version);
      else this.#remove(key);
    }
  }

  #update(key: string, version: string): void {
    this.#unconfirmed.delete(key);
    if (this.#versions.get(key) === version) return;
    this.#versions.set(key, version);
    this.#emit('update', key);
  }

  #remove(key: string): void {
    this.#unconfirmed.delete(key);
    this.#versions.delete(key);
    this.#emit('remove', key);
  }
}
