import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, it } from 'node:test';
import { keyBytesMax } from '../../../../src/base/limits.ts';
import { copyVersion, sumBytes, versionBytesMax } from '../../../../src/model/record-layout.ts';
import { SliceDigest } from '../../../../src/server/replica/slice-digest.ts';
import { encodeRecord } from '../../../../src/server/storage/records/record-format.ts';
import { textRecord, versionAt } from '../../model/samples.ts';

describe('SliceDigest', () => {
  // Replicas of different releases compare digests, so the size of the buffer must not matter.
  it('is the SHA-256 of its entries, whether or not they fit into its buffer', () => {
    for (const keyBytes of [1, 100, keyBytesMax]) {
      for (const count of [0, 1, 3, 30, 1_000]) {
        const [digest, expected] = [new SliceDigest(), createHash('sha256')];
        for (let index = 0; index < count; index++) {
          const key = Buffer.alloc(keyBytes, index);
          const record = encodeRecord(key, textRecord(versionAt(index + 1)));
          const head = Buffer.alloc(2 + versionBytesMax);
          head.writeUInt16BE(keyBytes);
          digest.add(key, record);
          expected.update(head.subarray(0, copyVersion(record, head, 2))).update(key);
          digest.addTombstone(record);
          expected.update(record.subarray(0, sumBytes));
        }
        assert.deepEqual(digest.end(), expected.digest().subarray(0, 16));
      }
    }
  });
});
