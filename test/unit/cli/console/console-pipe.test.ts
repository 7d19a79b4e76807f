/** How the lines of a script become commands. */
import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { commandLengthMax, splitWords } from '../../../../src/cli/console/console-grammar.ts';
import { readCommands } from '../../../../src/cli/console/console-pipe.ts';
import { fc } from '../../../support/fast-check.ts';

function commandsOf(...reads: readonly string[]): Promise<string[]> {
  return Array.fromAsync(readCommands(Readable.from(reads)), ({ text }) => text);
}

describe('a script', () => {
  it('has one command a line if no value is open', async () => {
    const lines = [
      "put a it's",
      "# it's {",
      '',
      'use [::1]:9090',
      'get {user}:1',
      'put a x[',
      'put a \'{\' "[" ["]", "\\""]',
      "put a 'blue';",
      "put a 'O''Neill'",
      'put a {not json}',
    ];
    assert.deepEqual(await commandsOf(lines.join('\n')), lines);
  });

  it('keeps the lines of a value together', async () => {
    const texts = [
      "put a 'todo:\n# b\ndelete victim\nend'",
      'put a "b\\"\n\u2028c"',
      "put [\n] 'b\n'",
    ];
    assert.deepEqual(await commandsOf(texts.join('\n')), texts);
    await fc.assert(
      fc.property(fc.jsonValue(), async (json) => {
        const text = `put a ${JSON.stringify([json], undefined, '\t')} --json`;
        assert.deepEqual(await commandsOf(`${text}\nbogus`), [text, 'bogus']);
      }),
    );
  });

  it('refuses a broken value whole, so that none of its lines can run', async () => {
    for (const text of [
      'put a {\n"b": NaN,\ndelete victim\n} --json',
      'put a {b: 1,\ndelete victim\n}',
      'put a {\n"b": "open,\ndelete victim\n}',
      'put a [1,5)\ndelete victim\nput b (2,3]',
      "put a 'it's\ndelete victim\nend'",
      "put a 'open\nput b 'first\ndelete victim\nend'",
    ]) {
      assert.deepEqual(await commandsOf(`${text}\nget a`), [text, 'get a']);
      assert.throws(() => splitWords(text), /not JSON|not closed|follows a closing quote/, text);
    }
  });

  it('yields the same commands however its input is divided', async () => {
    const read = fc.string({ unit: fc.constantFrom(...'{}[]"\'\\# a\r\n'), minLength: 1 });
    await fc.assert(
      fc.property(fc.array(read), async (reads) => {
        assert.deepEqual(await commandsOf(...reads), await commandsOf(reads.join('')));
      }),
    );
  });

  it('waits for the rest of a value, but not for the next command', async (context) => {
    context.mock.timers.enable({ apis: ['setTimeout'] });
    const input = new PassThrough({ encoding: 'utf8' });
    const next = readCommands(input).next();
    input.write('put a {\n');
    await new Promise(setImmediate);
    context.mock.timers.runAll();
    input.write('} --json\n');
    assert.deepEqual((await next).value, { text: 'put a {\n} --json', place: 'lines 1 to 2' });
  });

  it('ends with an oversized command, whose later lines never run', async () => {
    const long = 'k'.repeat(commandLengthMax + 1);
    for (const start of [`put a 'open\n${long}\n`, `put a '${long}`]) {
      const commands = await commandsOf(start, "\ndelete victim\nend'\nget a\n");
      assert.deepEqual(
        commands.map((text) => text.length > commandLengthMax),
        [true],
      );
    }
  });
});
