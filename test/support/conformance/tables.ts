import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { compareBytes, encodeText, formatHex } from '../../../src/base/bytes.ts';
import {
  collectRange,
  type Entry,
  scanTable,
  type TableChange,
  type Tables,
} from '../../../src/server/storage/tables/tables.ts';
import { arbitraryKey } from '../../unit/model/samples.ts';
import { fc } from '../fast-check.ts';

const all = { start: new Uint8Array(), limit: Number.MAX_SAFE_INTEGER, bytesMax: 2 ** 40 };

/** The contract of Tables. `open` returns a new, empty instance, which the suite closes. */
export function tablesConformance(name: string, open: () => Tables): void {
  describe(`${name} as Tables`, () => {
    let tables: Tables;

    beforeEach(() => {
      tables = open();
    });

    afterEach(() => tables.close());

    it('makes a write visible when it resolves, and not before', async () => {
      const written = tables.write([data('a', 'one'), data('b', '')]);
      assert.equal(tables.get('data', encodeText('a')), undefined);
      assert.equal(tables.count('data'), 0);
      const seen = await written.then(() => [read(tables, 'a'), read(tables, 'b')]);
      assert.deepEqual(seen, ['one', '']);
      assert.equal(tables.state, 'open');
    });

    it('isolates tables from each other', async () => {
      await tables.write([data('a', 'one'), { ...data('a', 'two'), table: 'hints' }]);
      assert.equal(read(tables, 'a'), 'one');
      assert.deepEqual(collectRange(tables, 'hints', all).map(plain), [['a', 'two']]);
      assert.deepEqual(collectRange(tables, 'meta', all), []);
      assert.deepEqual([tables.count('data'), tables.count('damaged')], [1, 0]);
    });

    it('applies the writes of one event loop turn in call order', async () => {
      const writes = [
        tables.write([data('a', 'one'), data('b', 'one')]),
        tables.write([data('a', 'two'), data('b', undefined)]),
        tables.write([data('c', 'one'), data('c', 'two')]),
      ];
      await Promise.all(writes);
      assert.deepEqual(collectRange(tables, 'data', all).map(plain), [
        ['a', 'two'],
        ['c', 'two'],
      ]);
    });

    it('accepts writes while others are in flight', async () => {
      const writes: Promise<void>[] = [];
      for (let index = 0; index < 50; index++) {
        writes.push(tables.write([data('same', `${index}`), data(`key${index}`, 'x')]));
        if (index % 5 === 0) await Promise.race([writes[0], new Promise(setImmediate)]);
      }
      await Promise.all(writes);
      assert.equal(read(tables, 'same'), '49');
      assert.equal(tables.count('data'), 51);
    });

    it('visits a range in both directions until the visitor stops', async () => {
      const all = ['\u0001', 'b', 'c', 'd', 'e'];
      await tables.write(all.map((key) => data(key, `value of ${key}`)));
      const visited = (start: string, end: string | undefined, enough: number) => {
        const range = { start: encodeText(start), end: end === undefined ? end : encodeText(end) };
        return [false, true].map((isReverse) => {
          const seen: (readonly string[])[] = [];
          tables.visit('data', range, isReverse, (key, value) => {
            seen.push(plain({ key, value }));
            return seen.length < enough;
          });
          for (const [key, value] of seen) assert.equal(value, `value of ${key}`);
          return seen.map(([key]) => key);
        });
      };
      assert.deepEqual(visited('', undefined, 9), [all, all.toReversed()]);
      assert.deepEqual(visited('b', 'd', 9), [all.slice(1, 3), ['c', 'b']]);
      assert.deepEqual(visited('b', undefined, 2), [all.slice(1, 3), ['e', 'd']]);
      assert.deepEqual(visited('f', undefined, 9), [[], []]);
    });

    it('ignores the removal of an absent key', async () => {
      await tables.write([data('none', undefined), data('a', 'one')]);
      await tables.write([data('a', undefined)]);
      assert.equal(tables.get('data', encodeText('a')), undefined);
      assert.equal(tables.count('data'), 0);
    });

    it('accepts an empty write', async () => {
      await tables.write([]);
      assert.equal(tables.count('data'), 0);
    });

    it('makes a synchronous write visible immediately', async () => {
      const later = tables.write([data('b', 'later')]);
      tables.writeNow([data('a', 'one'), data('c', undefined)]);
      assert.equal(read(tables, 'a'), 'one');
      await later;
      assert.equal(read(tables, 'b'), 'later');
    });

    it('returns copies that later reads and writes do not affect', async () => {
      const value = Uint8Array.of(1, 2, 3);
      await tables.write([{ table: 'data', key: encodeText('a'), value }, data('b', 'two')]);
      const kept = tables.get('data', encodeText('a'));
      const [entry] = collectRange(tables, 'data', all);
      tables.get('data', encodeText('b'));
      await tables.write([data('a', 'other')]);
      assert.deepEqual([...(kept ?? [])], [1, 2, 3]);
      assert.deepEqual([...(entry?.value ?? [])], [1, 2, 3]);
      tables.get('data', encodeText('a'))?.fill(0);
      for (const { value } of collectRange(tables, 'data', all)) value.fill(0);
      assert.deepEqual([read(tables, 'a'), read(tables, 'b')], ['other', 'two']);
    });

    it('returns the same bytes from view and get', async () => {
      const large = new Uint8Array(300_000).fill(7);
      await tables.write([data('a', 'one'), { ...data('b', ''), value: large }]);
      for (const key of ['a', 'b', 'none'].map(encodeText)) {
        const lent = tables.view('data', key);
        assert.deepEqual(lent && formatHex(lent), hex(tables.get('data', key)));
      }
    });

    it('scans from a start key until the visitor stops', async () => {
      await tables.write(['a', 'b', 'c', 'd'].map((key) => data(key, key)));
      const seen: Entry[] = [];
      scanTable(tables, 'data', encodeText('aa'), (entry) => seen.push(entry) < 2);
      assert.deepEqual(seen.map(plain), [
        ['b', 'b'],
        ['c', 'c'],
      ]);
      scanTable(tables, 'data', encodeText('x'), () => assert.fail('there is nothing'));
    });

    it('limits a slice by entry count and by bytes', async () => {
      await tables.write(['a', 'b', 'c', 'd'].map((key) => data(key, 'x'.repeat(9))));
      const count = (limit: number, bytesMax: number) =>
        collectRange(tables, 'data', { ...all, limit, bytesMax }).length;
      assert.deepEqual([count(0, 99), count(2, 99), count(9, 1), count(9, 10)], [0, 2, 1, 2]);
    });

    it('accepts keys of 1,978 bytes and rejects longer or empty ones', async () => {
      const longest = new Uint8Array(1_978).fill(255);
      await tables.write([{ table: 'hints', key: longest, value: encodeText('x') }]);
      assert.equal(hex(tables.get('hints', longest)), '78');
      for (const key of [new Uint8Array(1_979), new Uint8Array()]) {
        assert.throws(() => tables.write([{ table: 'data', key, value: undefined }]), /1,978/);
        assert.throws(() => tables.writeNow([{ table: 'data', key, value: key }]), /1,978/);
      }
    });

    it('matches a sorted-array model', async () => {
      const arbitraryChange = fc.tuple(
        arbitraryKey,
        fc.option(fc.uint8Array({ maxLength: 20 }), { nil: undefined }),
      );
      const slices = fc.tuple(fc.option(arbitraryKey), fc.integer({ min: 1, max: 10 }));
      const writes = fc.array(arbitraryChange, { maxLength: 40 });
      await fc.assert(
        fc.property(writes, slices, async (changes, [start, limit]) => {
          const found = collectRange(tables, 'data', all);
          await tables.write(found.map(({ key }) => ({ table: 'data', key, value: undefined })));
          const model = new Map<string, Entry>();
          for (const [key, value] of changes) {
            if (value === undefined) model.delete(formatHex(key));
            else model.set(formatHex(key), { key, value });
          }
          await tables.write(changes.map(([key, value]) => ({ table: 'data', key, value })));
          const sorted = [...model.values()].sort((left, right) =>
            compareBytes(left.key, right.key),
          );
          assert.deepEqual(collectRange(tables, 'data', all).map(hexEntry), sorted.map(hexEntry));
          const from = start ?? new Uint8Array();
          const expected = sorted.filter(({ key }) => compareBytes(key, from) >= 0).slice(0, limit);
          const slice = collectRange(tables, 'data', { ...all, start: from, limit });
          assert.deepEqual(slice.map(hexEntry), expected.map(hexEntry));
          const hexKeys = sorted.map(({ key }) => formatHex(key));
          const ranges = [
            { start: from, end: undefined },
            { start: new Uint8Array(), end: from.length === 0 ? undefined : from },
          ];
          for (const range of ranges) {
            const { start: first, end } = range;
            const within = hexKeys.filter((key) => {
              return key >= formatHex(first) && (end === undefined || key < formatHex(end));
            });
            assert.deepEqual(
              tables.keys('data', range, limit).map(formatHex),
              within.slice(0, limit),
            );
            assert.deepEqual(
              tables.keys('data', range, limit, true).map(formatHex),
              within.toReversed().slice(0, limit),
            );
          }
        }),
        { numRuns: 50 },
      );
    });

    it('rejects writes after close', async () => {
      const other = open();
      const written = other.write([data('a', 'one')]);
      await other.close();
      await written;
      await assert.rejects(other.write([data('b', 'two')]));
    });
  });
}

function data(key: string, value: string | undefined): TableChange {
  return {
    table: 'data',
    key: encodeText(key),
    value: value === undefined ? undefined : encodeText(value),
  };
}

function read(tables: Tables, key: string): string | undefined {
  const value = tables.get('data', encodeText(key));
  return value && Buffer.from(value).toString();
}

function plain({ key, value }: Entry) {
  return [Buffer.from(key).toString(), Buffer.from(value).toString()];
}

function hex(bytes: Uint8Array | undefined): string | undefined {
  return bytes && formatHex(bytes);
}

function hexEntry({ key, value }: Entry) {
  return [formatHex(key), formatHex(value)];
}
