import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  findCorruptRow,
  readMeta,
  upgradeRow,
} from '../../../../../src/server/storage/tables/meta-rows.ts';
import type { Entry } from '../../../../../src/server/storage/tables/tables.ts';

const row = (key: string, value: string) => ({ key: Buffer.from(key), value: Buffer.from(value) });
const legacy = [
  row('identity', '{"cluster":"quorate","node":"a","format":5}'),
  row('tenures', '[[7,{"enteredAt":0,"isWhole":true}]]'),
  row('peer/b', `1f00 ${'a'.repeat(32)} ${'b'.repeat(32)}`),
  row('rebuilding', '{}'),
  row('moved from the journal', '\n\t\0\0\0\0'),
  row('ring', 'hash 3 a b c'),
];
const current = legacy.flatMap(upgradeRow) as Entry[];

function* bitFlips(bytes: Uint8Array) {
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    yield bytes.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte));
  }
}

describe('metadata checksums', () => {
  it('detect every flipped bit of every key and value', () => {
    assert.equal(findCorruptRow(current), undefined);
    for (const [index, { key, value }] of current.entries()) {
      const corrupted = [
        ...[...bitFlips(key)].map((flipped) => ({ key: flipped, value })),
        ...[...bitFlips(value)].map((flipped) => ({ key, value: flipped })),
      ];
      for (const entry of corrupted) {
        assert.ok(findCorruptRow(current.with(index, entry)), `${entry.key}: ${entry.value}`);
      }
    }
  });

  it('detect a corrupt key of a row that has its own checksum', () => {
    assert.equal(findCorruptRow([row('promisee', 'x')]), 'promisee');
  });

  it('are removed on reading, and accept rows that an earlier release rewrote', () => {
    for (const [index, entry] of legacy.entries()) {
      assert.deepEqual(readMeta({ get: () => current[index]?.value }, entry.key), entry.value);
      assert.deepEqual(readMeta({ get: () => entry.value }, entry.key), entry.value);
      assert.equal(findCorruptRow(current.with(index, entry)), undefined);
    }
    const otherRing = [...legacy.with(5, row('ring', 'hash 1 a')), ...current.slice(6)];
    assert.equal(findCorruptRow(otherRing), undefined);
  });

  it('are stored as whitespace inside the value', () => {
    assert.deepEqual(JSON.parse(`${current[1]?.value}`), [[7, { enteredAt: 0, isWhole: true }]]);
    const [mark, ...ids] = `${current[2]?.value}`.split(' ');
    assert.deepEqual([BigInt(`0x${mark}`), ...ids], [0x1f00n, 'a'.repeat(32), 'b'.repeat(32)]);
  });

  it('report a malformed row of an earlier release and advise a rebuild', () => {
    for (const { key, value } of [row('tenures', '[[7,{'), row('peer/b', '1g00 aa')]) {
      assert.throws(() => readMeta({ get: () => value }, key), /is corrupt.*--rebuild/);
    }
  });
});
