import assert from 'node:assert/strict';
import { describe, it, mock } from 'node:test';
import {
  ListRequest,
  ListResponse,
  WatchRequest,
  WatchResponse,
} from '../../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { WatchCall } from '../../../../src/client/keys/watch-call.ts';
import { PackedRecord } from '../../../../src/model/packed-records.ts';
import { encodeListed } from '../../../../src/wire/codecs/listed-codec.ts';
import {
  decodeList,
  decodeWatch,
  encodeWatchEvents,
} from '../../../../src/wire/codecs/range-proto.ts';
import { jsonMethods } from '../../../../src/wire/schema/json-methods.ts';
import { assertOwned } from '../../../support/runtime/retained-bytes.ts';

function listed(request: Parameters<typeof ListRequest.fromPartial>[0]) {
  return decodeList(Buffer.from(ListRequest.encode(ListRequest.fromPartial(request)).finish()));
}

/** The bounds of a range as Latin-1 text. */
function bounds({ range }: ReturnType<typeof listed>) {
  const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('latin1');
  return [text(range.start), text(range.end)];
}

describe('a requested key range', () => {
  it('ends at the successor of its prefix', () => {
    assert.deepEqual(bounds(listed({ keys: { $case: 'prefix', value: 'user:' } })), [
      'user:',
      'user;',
    ]);
  });

  it('is unbounded for a prefix of 0xff bytes', () => {
    const value = Buffer.from([0x61, 0xff]);
    assert.deepEqual(bounds(listed({ keys: { $case: 'rawPrefix', value } })), ['a\xff', 'b']);
    const last = Buffer.from([0xff]);
    assert.deepEqual(bounds(listed({ keys: { $case: 'rawPrefix', value: last } })), [
      '\xff',
      undefined,
    ]);
  });

  it('resumes after the last key in either direction, within its bounds', () => {
    const keys = { $case: 'prefix', value: 'b' } as const;
    const after = (value: string) => ({ $case: 'startAfter', value }) as const;
    assert.deepEqual(bounds(listed({ keys, startAfterForm: after('b7') })), ['b7\0', 'c']);
    assert.deepEqual(bounds(listed({ keys, startAfterForm: after('a') })), ['b', 'c']);
    const reverse = true;
    assert.deepEqual(bounds(listed({ keys, reverse, startAfterForm: after('b7') })), ['b', 'b7']);
    assert.deepEqual(bounds(listed({ keys, reverse, startAfterForm: after('x') })), ['b', 'c']);
  });

  it('is rejected with the field name if a bound is too long', () => {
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

describe('a watched key', () => {
  it('may be a number, which stands for its decimal text', () => {
    const watch =
      jsonMethods().find(({ name }) => name === 'quorate.v1.KeyValueService/Watch') ??
      assert.fail();
    for (const key of [0, 7, 2 ** 32 - 1]) {
      assert.deepEqual(
        decodeWatch(watch.prepare({ key }).request),
        decodeWatch(watch.prepare({ textKey: String(key) }).request),
      );
    }
  });
});

describe('a keys-only list', () => {
  it('does not parse JSON values, which may be omitted', () => {
    const value = { kind: 'json', bytes: new Uint8Array() } as const;
    const record = { version: { clock: 1n, node: 'replica0' }, value };
    const entry = PackedRecord.of({ key: Buffer.from('a'), record });
    const { entries } = ListResponse.decode(encodeListed({ entries: [entry], isKeysOnly: true }));
    assert.deepEqual([entries[0]?.found, entries[0]?.valueForm], [true, undefined]);
  });
});

describe('an open watch owns the bytes', () => {
  const position = Buffer.from('position');

  it('of its range and its starting position', () => {
    const value = Buffer.from('key');
    for (const $case of ['rawKey', 'rawPrefix'] as const) {
      const request = { keys: { $case, value }, includeCurrent: false, position };
      const query = decodeWatch(Buffer.from(WatchRequest.encode(request).finish()));
      assertOwned(query.range.start, `the start of a ${$case}`);
      assertOwned(query.range.end, `the end of a ${$case}`);
      assertOwned(query.position, 'the position');
    }
  });

  it('of its last message on the node, and of its last position in the client', () => {
    const message = encodeWatchEvents({ changes: [], position, isCurrent: true, isRestart: false });
    assertOwned(message, 'the message');
    const call = new WatchCall({ keys: undefined, includeCurrent: false }, () => undefined);
    call.take(WatchResponse.decode(message));
    const watch = mock.fn((_request: WatchRequest) => undefined as never);
    call.ask({ watch } as never, new AbortController().signal);
    assertOwned(watch.mock.calls[0]?.arguments[0].position, 'the position');
  });
});
