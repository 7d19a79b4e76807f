/** Shims that keep programs written against the first release working. */
import { QuorateError } from '../../base/quorate-error.ts';
import type { WireKeySpelling } from '../../wire/key-proto.ts';
import { warnOnce } from './warn-once.ts';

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

/** The shared options that change what a call does, with the consequence of ignoring each. */
const consequences = {
  ttlMs: 'so it sets no expiry: pass ttlMs to each put or update',
  prefix: 'so it adds nothing to keys: use client.view(codec, { prefix })',
  signal: 'so an abort cancels nothing: pass signal to each call',
  coordinator: 'so another node may coordinate: pass coordinator to connect',
} as const;

/**
 * Warns, once per method and option, of the shared options that `rules` ignore. Applying them would
 * move or expire the keys of existing programs.
 *
 * @param inEffect the options of the client or view. Repeating one of them is harmless.
 */
export function warnOfSharedOptions(
  method: string,
  options: object,
  rules: Readonly<Record<string, unknown>>,
  inEffect: object = {},
): void {
  for (const [name, consequence] of Object.entries(consequences)) {
    const value: unknown = Reflect.get(options, name);
    if (rules[name] !== 'ignored' || !value || value === Reflect.get(inEffect, name)) continue;
    // A read has no expiry to set, so it may share its options with a put.
    if (name === 'ttlMs' && method === 'get') continue;
    const code = name === 'ttlMs' ? 'QUORATE_TTL_IGNORED' : 'QUORATE_OPTION_IGNORED';
    warnOnce(code, `${method}() ignores ${name}, ${consequence}`);
  }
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
