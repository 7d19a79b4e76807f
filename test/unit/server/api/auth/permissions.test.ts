import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decodeText, encodeText } from '../../../../../src/base/bytes.ts';
import { parseUsers } from '../../../../../src/config/users-file.ts';
import { rangeOfPrefix } from '../../../../../src/model/key-range.ts';
import { readableParts } from '../../../../../src/server/api/auth/permissions.ts';

describe('readable subranges', () => {
  const partsOf = (prefixes: readonly string[], range: string) => {
    const roles = prefixes.map((prefix) => `role some read ${prefix}`).join('\n');
    const [user] = parseUsers(`${roles}\nuser ada some`, 'users.txt');
    assert.ok(user !== undefined);
    return readableParts(user, rangeOfPrefix(encodeText(range))).map(({ start, end }) =>
      [start, end ?? new Uint8Array()].map(decodeText).join('–'),
    );
  };

  it('are sorted and disjoint', () => {
    assert.deepEqual(partsOf(['price:', 'cart:', 'cart:7', 'cart:'], ''), [
      'cart:–cart;',
      'price:–price;',
    ]);
  });

  it('stay within the requested range', () => {
    assert.deepEqual(partsOf(['cart:', 'price:'], 'cart:7'), ['cart:7–cart:8']);
    assert.deepEqual(partsOf(['cart:7'], 'cart:'), ['cart:7–cart:8']);
    assert.deepEqual(partsOf(['cart:'], 'price:'), []);
    assert.deepEqual(partsOf([''], 'cart:'), ['cart:–cart;']);
  });
});
