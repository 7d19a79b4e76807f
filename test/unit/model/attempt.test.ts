import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatAttempt, parseAttempt } from '../../../src/model/attempt.ts';
import { clockMax } from '../../../src/model/version.ts';
import { fc } from '../../support/fast-check.ts';
import { arbitraryVersion } from './samples.ts';

const clock = fc.bigInt({ min: 0n, max: clockMax });
const maybe = <T>(some: fc.Arbitrary<T>) => fc.option(some, { nil: undefined });
const attempts = fc.record(
  {
    version: arbitraryVersion.map((version) => {
      return { ...version, number: (version.number ?? 0) % 2 ** 48 || 1 };
    }),
    requestId: fc.string({
      minLength: 1,
      maxLength: 64,
      unit: fc.constantFrom('a', '/', '!', '~'),
    }),
    madeAt: clock,
    keyAbsentSince: maybe(clock),
    expireTimeMs: maybe(fc.nat()),
    sum: maybe(
      fc.record(
        {
          kind: fc.constantFrom('text', 'bytes', 'json'),
          number: fc.bigInt({ min: -(1n << 63n), max: (1n << 63n) - 1n }),
        },
        { noNullPrototype: true },
      ),
    ),
  },
  { noNullPrototype: true },
);

describe('an attempt', () => {
  it('round-trips through text', async () => {
    await fc.assert(
      fc.property(attempts, (attempt) => {
        assert.deepEqual(parseAttempt(formatAttempt(attempt)), attempt);
      }),
    );
  });

  it('is not parsed from malformed text', () => {
    const root = '0000000000000001-a';
    const wrong = ['', 'x', `${root}/2////r`, `${root}!11/2////r s`];
    // The peer protocol cannot encode these, and JSON cannot represent the last.
    const endless = [
      `${root}!e1fffffffffffff/2////r`,
      `${root}!11/2//9999999999999999//r`,
      `${root}!11/2//253402300800000//r`,
    ];
    for (const text of [...wrong, ...endless]) assert.equal(parseAttempt(text), undefined, text);
  });
});
