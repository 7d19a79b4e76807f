import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ListResponse } from '../../../../generated/quorate/v1/key_value.ts';
import { asBuffer, encodeText, formatHex } from '../../../../src/base/bytes.ts';
import { PackedRecord } from '../../../../src/model/packed-records.ts';
import { formatVersion } from '../../../../src/model/version.ts';
import { expiringValue } from '../../../../src/model/versioned-value.ts';
import { encodeListed } from '../../../../src/wire/codecs/listed-codec.ts';
import { keyToWire } from '../../../../src/wire/key-proto.ts';
import { valueToWire } from '../../../../src/wire/value-proto.ts';
import { timestampToWire, writeTimeToWire } from '../../../../src/wire/version-proto.ts';
import { fc } from '../../../support/fast-check.ts';
import { arbitraryKey, arbitraryRecord } from '../../model/samples.ts';

const listed: fc.Arbitrary<PackedRecord> = fc
  .tuple(arbitraryKey, arbitraryRecord)
  .map(([key, { value: any, ...record }]) => {
    const { kind = 'text', bytes = new Uint8Array(), expireTimeMs } = any ?? {};
    const text = encodeText(JSON.stringify(formatHex(bytes)));
    const present = { kind, bytes: kind === 'bytes' ? bytes : text };
    const value = expiringValue(present, expireTimeMs);
    return PackedRecord.of({ key, record: { ...record, value } });
  });

describe('encoded list entries', () => {
  it('match the generated encoder', async () => {
    await fc.assert(
      fc.property(fc.array(listed, { maxLength: 4 }), fc.boolean(), (entries, isKeysOnly) => {
        const wire = entries.map(({ key, record, expireTimeMs }) => ({
          keyForm: keyToWire(key),
          found: true,
          valueForm: isKeysOnly ? undefined : record.value && valueToWire(record.value),
          version: formatVersion(record.version),
          writeTime: writeTimeToWire(record),
          expireTime: timestampToWire(expireTimeMs),
        }));
        const expected = asBuffer(ListResponse.encode({ entries: wire }).finish());
        assert.deepEqual(encodeListed({ entries, isKeysOnly }), expected);
      }),
    );
  });

  it('may be of any length', () => {
    for (const length of [0, 1, 70, 71, 72, 73, 74, 127, 128, 16_000, 16_384, 1024 * 1024]) {
      const value = { kind: 'bytes', bytes: new Uint8Array(length) } as const;
      const record = { version: { clock: 1n, node: 'a' }, value };
      const entry = PackedRecord.of({ key: Uint8Array.of(97), record });
      const message = encodeListed({ entries: [entry, entry], isKeysOnly: false });
      const { entries } = ListResponse.decode(message);
      assert.deepEqual(
        entries.map(({ valueForm }) => valueForm?.$case === 'rawValue' && valueForm.value.length),
        [length, length],
      );
    }
  });
});
