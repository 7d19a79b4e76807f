import { assert } from '../../base/assert.ts';
import { asBuffer, decodeText, encodeText } from '../../base/bytes.ts';
import { ChurnMap } from '../../base/churn-map.ts';
import { timeoutMsDefault } from '../../base/limits.ts';
import type {
  ConditionalKeys,
  ConditionalOutcome,
  KeyEvent,
  PutCondition,
  StoredEntry,
} from '../../locks/context.ts';
import type { Condition } from '../../model/condition.ts';
import { rangeOfKey } from '../../model/key-range.ts';
import { waitersSuffix } from '../../model/queue-state.ts';
import type { ReadResult } from '../../model/request.ts';
import { formatVersion, parseVersion } from '../../model/version.ts';
import type { Value } from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import type { Watches } from '../watch/watches.ts';

/** The parts of the engine that the lock protocol uses. */
export interface KeyComponents {
  readonly clock: Clock;
  readonly changes: { subscribe(key: Uint8Array, listener: () => void): () => void };
  readonly coordinator: Pick<Coordinator, 'get' | 'guess' | 'writeIf'>;
  readonly watches: Pick<Watches, 'watch'>;
}

const quorum = { level: 'QUORUM', timeoutMs: timeoutMsDefault, isExplained: false } as const;

/** Gives the lock protocol on a node the same view of keys as it has in a client. */
export class CoordinatorKeys implements ConditionalKeys {
  readonly #components: KeyComponents;
  /** The requests in flight for each key, oldest first. */
  readonly #pending = new ChurnMap<string, Set<{ readonly startMs: number }>>();

  constructor(components: KeyComponents) {
    this.#components = components;
  }

  async getEntry(key: string): Promise<StoredEntry> {
    const request = { key: encodeText(key), ...quorum };
    return entryOf(await this.#track(key, this.#components.coordinator.get(request)));
  }

  guessEntry(key: string): StoredEntry | undefined {
    const guess = this.#components.coordinator.guess(encodeText(key));
    return guess && entryOf(guess);
  }

  onLocalWrite(key: string, listener: () => void): () => void {
    return this.#components.changes.subscribe(encodeText(key), listener);
  }

  /** Whether a request for a lock or its queue has been in flight for longer than `limitMs`. */
  isStalled(lock: string, limitMs: number): boolean {
    const overdueMs = this.#components.clock.monotonicMs() - limitMs;
    return [lock, lock + waitersSuffix].some((key) => {
      const [oldest] = this.#pending.get(key) ?? [];
      return oldest !== undefined && oldest.startMs < overdueMs;
    });
  }

  put(
    key: string,
    value: unknown,
    { ifVersion, ttlMs }: PutCondition & { readonly ttlMs: number },
  ): Promise<ConditionalOutcome> {
    const bytes = encodeText(JSON.stringify(value));
    return this.#writeIf(key, ifVersion, { kind: 'json', bytes }, ttlMs);
  }

  delete(key: string, { ifVersion }: { readonly ifVersion: string }): Promise<ConditionalOutcome> {
    return this.#writeIf(key, ifVersion, undefined, undefined);
  }

  async *watch(
    { key }: { readonly key: string },
    { signal }: { readonly signal: AbortSignal },
  ): AsyncIterable<KeyEvent> {
    const range = rangeOfKey(encodeText(key));
    let stopListening: (() => void) | undefined;
    // A feed that is kept for a resumption would still read every change of a busy lock.
    const mayResume = false;
    const batches = this.#components.watches.watch(
      { range, includesCurrent: true, position: undefined },
      (cancel) => {
        stopListening = onAbort(signal, cancel);
      },
      mayResume,
    );
    let wasCurrent = false;
    try {
      for await (const { changes, isCurrent, isRestart } of batches) {
        if (isRestart) yield { type: 'restart' };
        for (const { record } of changes) yield { type: record?.value ? 'put' : 'delete' };
        if (isCurrent && !wasCurrent) yield { type: 'current' };
        wasCurrent = isCurrent;
      }
    } finally {
      stopListening?.();
    }
  }

  #track<T>(key: string, request: Promise<T>): Promise<T> {
    const entry = { startMs: this.#components.clock.monotonicMs() };
    const entries = this.#pending.get(key) ?? new Set();
    this.#pending.set(key, entries.add(entry));
    return request.finally(() => {
      if (entries.delete(entry) && entries.size === 0) this.#pending.delete(key);
    });
  }

  async #writeIf(
    key: string,
    ifVersion: string | undefined,
    value: Value | undefined,
    ttlMs: number | undefined,
  ): Promise<ConditionalOutcome> {
    const change = { kind: 'write', condition: conditionOf(ifVersion), value, ttlMs } as const;
    const request = { key: encodeText(key), change, ...quorum };
    const result = await this.#track(key, this.#components.coordinator.writeIf(request));
    return result.isApplied
      ? { applied: true, version: formatVersion(result.record.version) }
      : { applied: false, current: entryOf(result.current) };
  }
}

/** The key of a lock as the lock protocol names it. */
export function textOf(key: Uint8Array): string {
  return asBuffer(key).toString();
}

function conditionOf(ifVersion: string | undefined): Condition {
  if (ifVersion === undefined) return { kind: 'absent' };
  const version = parseVersion(ifVersion);
  assert(version !== undefined, 'the lock protocol passes only versions that it has read');
  return { kind: 'version', version };
}

/** A value that is not JSON was not written by the lock protocol, but still occupies the key. */
function entryOf({ record }: ReadResult): StoredEntry {
  const { value, version } = record ?? {};
  const text = value?.kind === 'json' ? decodeText(value.bytes) : undefined;
  return {
    value: text === undefined ? value?.bytes : JSON.parse(text),
    version: formatVersion(version),
  };
}
