import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ListRequest, ListResponse, WatchRequest } from '../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { PackedRecord } from '../../src/model/packed-records.ts';
import { encodeListed } from '../../src/wire/listed-codec.ts';
import { decodeList, decodeWatch } from '../../src/wire/range-proto.ts';

function listed(request: Parameters<typeof ListRequest.fromPartial>[0]) {
  return decodeList(Buffer.from(ListRequest.encode(ListRequest.fromPartial(request)).finish()));
}

/** The first and the last key of a range, as text in which each byte is a character. */
function bounds({ range }: ReturnType<typeof listed>) {
  const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('latin1');
  return [text(range.start), text(range.end)];
}

describe('what a request for many keys asks for', () => {
  it('is a prefix up to the next text of its length', () => {
    assert.deepEqual(bounds(listed({ keys: { $case: 'prefix', value: 'user:' } })), [
      'user:',
      'user;',
    ]);
  });

  it('has no end after a prefix of 255s', () => {
    const value = Buffer.from([0x61, 0xff]);
    assert.deepEqual(bounds(listed({ keys: { $case: 'rawPrefix', value } })), ['a\xff', 'b']);
    const last = Buffer.from([0xff]);
    assert.deepEqual(bounds(listed({ keys: { $case: 'rawPrefix', value: last } })), [
      '\xff',
      undefined,
    ]);
  });

  it('goes on behind the last key in either direction, and never leaves the range', () => {
    const keys = { $case: 'prefix', value: 'b' } as const;
    const after = (value: string) => ({ $case: 'startAfter', value }) as const;
    assert.deepEqual(bounds(listed({ keys, startAfterForm: after('b7') })), ['b7\0', 'c']);
    assert.deepEqual(bounds(listed({ keys, startAfterForm: after('a') })), ['b', 'c']);
    const reverse = true;
    assert.deepEqual(bounds(listed({ keys, reverse, startAfterForm: after('b7') })), ['b', 'b7']);
    assert.deepEqual(bounds(listed({ keys, reverse, startAfterForm: after('x') })), ['b', 'c']);
  });

  it('is refused with the name of the field if a bound is longer than any key', () => {
    const value = 'x'.repeat(1_025);
    assert.throws(() => listed({ keys: { $case: 'prefix', value } }), { code: 'INVALID_KEY' });
    const request = WatchRequest.fromPartial({ keys: { $case: 'prefix', value } });
    try {
      decodeWatch(Buffer.from(WatchRequest.encode(request).finish()));
      assert.fail('it was taken');
    } catch (error: unknown) {
      assert.equal(QuorateError.from(error).details['field'], 'prefix');
    }
  });
});

describe('a list of keys only', () => {
  it('looks at no value: JSON may be empty there', () => {
    const value = { kind: 'json', bytes: new Uint8Array() } as const;
    const record = { version: { clock: 1n, node: 'replica0' }, value };
    const entry = PackedRecord.of({ key: Buffer.from('a'), record });
    const { entries } = ListResponse.decode(encodeListed({ entries: [entry], isKeysOnly: true }));
    assert.deepEqual([entries[0]?.found, entries[0]?.valueForm], [true, undefined]);
  });
});
