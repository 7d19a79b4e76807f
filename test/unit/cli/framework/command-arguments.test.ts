/** Lines so long that comparing all pairs of their words would not end in time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deleteCommand } from '../../../../src/cli/commands/delete-command.ts';
import { readArguments } from '../../../../src/cli/framework/command-arguments.ts';

function read(texts: readonly string[]) {
  const words = texts.map((text) => ({ text, isQuoted: false }));
  return readArguments(words, deleteCommand, true);
}

describe('a long command line', () => {
  const keys = Array.from({ length: 150_000 }, (_key, index) => `k${index}*`);

  it('may have many literal keys after --', () => {
    assert.deepEqual(read(['--', ...keys]).get('key'), keys);
  });

  it('may have a very long flag', () => {
    assert.throws(() => read([`--wait=${'1'.repeat(1_000_000)}`]), /--wait is not a flag/);
  });

  it('may repeat a flag many times', () => {
    const typed = read([...Array<string>(20_000).fill('-cONE'), '--', ...keys]);
    assert.deepEqual([typed.get('consistency'), typed.get('key')], ['ONE', keys]);
  });
});
