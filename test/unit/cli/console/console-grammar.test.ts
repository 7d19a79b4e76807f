/** Console lines and their words. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { CommandReader, splitWords } from '../../../../src/cli/console/console-grammar.ts';
import { fc } from '../../../support/fast-check.ts';

const textsOf = (line: string) => splitWords(line).map(({ text }) => text);

describe('the words of a console line', () => {
  const split: readonly (readonly [string, readonly string[]])[] = [
    ['  get   7 ', ['get', '7']],
    ['put 7 "a b\\n\\"c\\"\\\\" ONE', ['put', '7', 'a b\n"c"\\', 'ONE']],
    ['put 7 \'a \\n "b"\'', ['put', '7', 'a \\n "b"']],
    ['put 7 ""', ['put', '7', '']],
    ["put 7 it's", ['put', '7', "it's"]],
    ['put j {"a":1}', ['put', 'j', '{"a":1}']],
    ['put j {"a b": ["} \\" ]", {}]} ALL', ['put', 'j', '{"a b": ["} \\" ]", {}]}', 'ALL']],
    ['put j [1, 2] --json', ['put', 'j', '[1, 2]', '--json']],
    ['get {user}:1 [::1]:9090 {a} a[', ['get', '{user}:1', '[::1]:9090', '{a}', 'a[']],
  ];
  for (const [line, words] of split) {
    it(`are read: ${line}`, () => assert.deepEqual(textsOf(line), words));
  }

  it('are refused if brackets are open, or hold several words that are not JSON', () => {
    for (const line of ['put j [1,5)', 'put [ [1, 2] --json', 'put j {"a": "b}'])
      assert.throws(() => splitWords(line), /a bracket is not closed/, line);
    for (const line of ['put j {not json}', 'delete [a b]', 'put j {"a": 1}b'])
      assert.throws(() => splitWords(line), /the value is not JSON/, line);
  });

  it('are refused in linear time if deep JSON is invalid', () => {
    const depth = 60_000;
    for (const end of ['', ']'.repeat(depth)]) {
      const line = `${'[ '.repeat(depth)}NaN${end}`;
      const reader = new CommandReader();
      reader.add(line);
      assert.equal(reader.isOpen(), end === '');
      assert.throws(() => splitWords(line), /not closed|not JSON/);
    }
  });

  it('need a closing quote', () => {
    assert.throws(() => splitWords('put 7 "open'), /a quote is not closed: add " at the end/);
  });

  it('are refused if quotes or backslashes were not escaped', () => {
    for (const line of [
      '"C:\\temp\\new"',
      '"\\d+\\n"',
      '"a\nb\\n"',
      '"\\\\host\\share"',
      "'it's'",
      '"a\\fb \\"c\\""',
      '"Z\\u00fcrich"',
      '"Z\\303\\274rich"',
      '"\\U0001F600"',
      '"a\\fb"',
      '"a\\bb"',
      '"a\\`b"',
      '"it\\\'s \\d"',
      '"http:\\/\\/db"',
      '"pa\\$word"',
    ]) {
      assert.throws(() => splitWords(line), /is an escape|follows a closing quote/, line);
    }
    for (const line of [
      '"a\\tb"',
      '"a:\\n b"',
      '"C:\\\\temp"',
      '"\\d+"',
      '"C:\\files\\backup"',
      '"\\\\u00fc"',
      "'C:\\temp'",
    ]) {
      assert.equal(splitWords(line).length, 1);
    }
  });

  it('are refused if a backslash would continue the line', () => {
    assert.throws(() => splitWords('delete a \\'), /does not continue/);
    assert.equal(splitWords("put a '\\'").length, 3);
  });

  it('round-trip any quoted text and any JSON', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'binary' }), fc.jsonValue(), (value, json) => {
        const quoted = `"${value.replace(/[\\"]/g, '\\$&')}"`;
        const document = JSON.stringify([json]);
        assert.deepEqual(textsOf(`${quoted} ${document}`), [value, document]);
      }),
    );
  });

  it('are parsed or rejected for arbitrary input, including a 2 MiB line', async () => {
    const line = fc.oneof(
      fc.string({ unit: 'binary' }),
      fc.string({ unit: fc.constantFrom(...'{["\\ ]}a') }),
    );
    await fc.assert(
      fc.property(line, (text) => {
        try {
          splitWords(text);
        } catch (error: unknown) {
          assert.ok(error instanceof QuorateError, String(error));
        }
      }),
    );
    const long = 'x'.repeat(2 * 1024 * 1024);
    for (const each of [`["${long}"]`, `"${long}"`, `["${long}`, `{${long}`]) {
      try {
        splitWords(each);
      } catch (error: unknown) {
        assert.ok(error instanceof QuorateError, String(error));
      }
    }
  });
});
