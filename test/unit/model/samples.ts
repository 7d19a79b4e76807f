import { encodeText } from '../../../src/base/bytes.ts';
import { clockAtMs, clockMax, type Version, versionWith } from '../../../src/model/version.ts';
import {
  droppedValue,
  expiringValue,
  type Origin,
  type Value,
  type VersionedValue,
} from '../../../src/model/versioned-value.ts';
import { fc } from '../../support/fast-check.ts';

/** Fixed and random versions and records for tests. */

const startMs = 1_767_225_600_000;

/** A version made so many milliseconds after a fixed moment. */
export function versionAt(ms: number, node = 'a'): Version {
  return { clock: clockAtMs(startMs + ms), node };
}

/** A text value with its version. */
export function textRecord(version: Version, text = 'value'): VersionedValue {
  return { version, value: { kind: 'text', bytes: encodeText(text) } };
}

/** A key of one byte. */
export function numberKey(key: number): Uint8Array {
  return Uint8Array.of(key);
}

const arbitraryNumber = fc.oneof(
  fc.integer({ min: 1, max: 17 }),
  fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
);

/** Versions, biased towards a few clocks so that ties between nodes occur. */
export const arbitraryVersion: fc.Arbitrary<Version> = fc
  .tuple(
    fc.oneof(fc.bigInt({ min: 0n, max: clockMax }), fc.bigInt({ min: 8n, max: 17n })),
    fc.constantFrom('a', 'ab', 'b', 'replica0', 'replica1'),
    fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, arbitraryNumber),
  )
  .map(([clock, node, number]) => versionWith(clock, node, number));

const arbitraryOrigin: fc.Arbitrary<Origin> = fc.record({
  madeAt: fc.bigInt({ min: 0n, max: clockMax }),
  requestId: fc.string({ minLength: 1, maxLength: 64, unit: fc.constantFrom('a', '!', '~', '/') }),
  keyAbsentSince: fc.option(fc.bigInt({ min: 0n, max: clockMax - 1n }), { nil: undefined }),
});

const arbitraryValue: fc.Arbitrary<Value> = fc
  .tuple(
    fc.constantFrom('text', 'bytes', 'json'),
    fc.uint8Array({ maxLength: 40 }),
    fc.option(fc.integer({ min: 1, max: 2 ** 48 }), { nil: undefined }),
  )
  .map(([kind, bytes, expireTimeMs]) =>
    expireTimeMs !== undefined && bytes.length === 0
      ? droppedValue(expireTimeMs)
      : expiringValue({ kind, bytes }, expireTimeMs),
  );

/** Values of each kind, empty ones and tombstones included. */
export const arbitraryRecord: fc.Arbitrary<VersionedValue> = fc
  .tuple(arbitraryVersion, fc.option(arbitraryValue, { nil: undefined }), arbitraryOrigin)
  .map(([version, value, origin]) =>
    version.number === undefined ? { version, value } : { version, value, origin },
  );

/** Keys, biased towards short ones so that duplicates occur. */
export const arbitraryKey: fc.Arbitrary<Uint8Array> = fc.oneof(
  fc.uint8Array({ minLength: 1, maxLength: 1_024 }),
  fc
    .array(fc.constantFrom(0, 1, 127, 128, 255), { minLength: 1, maxLength: 3 })
    .map((bytes) => Uint8Array.from(bytes)),
);
