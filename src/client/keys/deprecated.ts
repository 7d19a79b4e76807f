/** Shims that keep programs written against the first release working. */
import { QuorateError } from '../../base/quorate-error.ts';
import type { WireKeySpelling } from '../../wire/key-proto.ts';

/**
 * The type of a value read without a type argument. The first release returned `string` and the
 * second `unknown`; only `any` compiles with programs written for both.
 *
 * @deprecated Pass a type argument or use a view.
 */
// biome-ignore lint/suspicious/noExplicitAny: see above
export type UntypedValue = any;

/**
 * Option names of the first release, which let programs pass one options object to `connect`,
 * `view`, `get`, `put` and `delete`. Those methods ignore the names that do not apply to them.
 *
 * @deprecated Pass each method only its own options.
 */
export const sharedOptions = {
  signal: 'ignored',
  explain: 'ignored',
  ttlMs: 'ignored',
  prefix: 'ignored',
  connectTimeoutMs: 'ignored',
  coordinator: 'ignored',
  pipelining: 'ignored',
  hedging: 'ignored',
} as const;

const warnedMethods = new Set<string>();

/**
 * Warns, once per method, that `ttlMs` sets no default TTL. Applying it would expire keys that
 * existing programs expect to keep.
 */
export function warnOfIgnoredTtl(method: 'connect' | 'view', options: object): void {
  if (Reflect.get(options, 'ttlMs') === undefined || warnedMethods.has(method)) return;
  warnedMethods.add(method);
  const message = `${method}() ignores ttlMs, so keys do not expire: pass ttlMs to each put or update`;
  process.emitWarning(message, { code: 'QUORATE_TTL_IGNORED' });
}

export interface DeprecatedConnectOptions {
  /**
   * How a number is encoded as a key: as its decimal `text` (the default), or as one `byte` from
   * 0 to 255, as in the first release.
   *
   * @deprecated Use `Uint8Array.of(n)` for a one-byte key.
   */
  readonly numberKeys?: 'text' | 'byte' | undefined;
}

/** Applies the `numberKeys` option to a key. @throws QuorateError INVALID_KEY */
export function encodeNumberKey(
  key: WireKeySpelling,
  { numberKeys }: DeprecatedConnectOptions,
): WireKeySpelling {
  if (numberKeys !== 'byte' || typeof key !== 'number') return key;
  if (Number.isInteger(key) && key >= 0 && key <= 255) return Uint8Array.of(key);
  const message = `key is ${key}: with numberKeys 'byte' it must be an integer from 0 to 255`;
  throw QuorateError.invalid('key', message, 'INVALID_KEY');
}
