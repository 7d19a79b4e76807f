/** Which lines of a terminal's input run. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { PendingInput } from '../../../../src/cli/console/pending-input.ts';

function commandsOf(text: string, init: { isMarked?: boolean; isOneCommand?: boolean } = {}) {
  const pending = new PendingInput((line) => /^(put|get|exit)\b/.test(line));
  Object.assign(pending, init);
  for (const line of text.split('\n')) pending.endLine(line);
  assert.equal(pending.isContinued, false);
  return pending.toSubmission().commands;
}

describe('the input of the prompt', () => {
  it('runs completely if it is unmarked and consists of commands', () => {
    const lines = ['put a [1,5)', 'put b {', 'put c [1', 'exit'];
    assert.deepEqual(commandsOf(lines.join('\n')), lines);
    assert.deepEqual(commandsOf(lines.join('\n'), { isOneCommand: true }), lines);
  });

  it('skips only the unmarked lines that may be one value', () => {
    const lines = ['put a "1"', 'bogus', 'put b 2'];
    assert.deepEqual(commandsOf(lines.join('\n')), lines);
    assert.deepEqual(commandsOf('get a\nput a 1\nget b\nbogus\nput b 2'), ['get a', 'put b 2']);
  });

  it('runs nothing, not even exit, if a marked line is not a command', () => {
    assert.deepEqual(commandsOf('get a\nbogus\nput b 2\nexit', { isMarked: true }), []);
  });

  it('stores no part of a value whose later lines look like comments', () => {
    for (const isMarked of [true, false]) {
      for (const text of ['put g #ff0000\n#00ff00', 'put h title\n# heading']) {
        assert.deepEqual(commandsOf(text, { isMarked, isOneCommand: true }), []);
      }
    }
  });
});
