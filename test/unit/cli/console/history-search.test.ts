import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { HistorySearch } from '../../../../src/cli/console/history-search.ts';

const lines = ['get 9', 'put user:42 Ada', 'ring', 'put user:7 Bob'];

/** The match after each key press, and whether the search continues. */
function pressAll(keys: readonly string[]) {
  const search = new HistorySearch(lines);
  return keys.map((key) => [search.press(key), search.found]);
}

describe('Ctrl-R', () => {
  it('finds the newest line with the text, and older ones with each further Ctrl-R', () => {
    assert.deepEqual(pressAll(['u', 's', '\u0012', '\u0012']), [
      [true, 'put user:42 Ada'],
      [true, 'put user:42 Ada'],
      [true, 'put user:7 Bob'],
      [true, 'put user:7 Bob'],
    ]);
  });

  it('reports a failed search and handles Backspace', () => {
    assert.deepEqual(pressAll(['9', 'x', '\u007f', '\r']), [
      [true, 'get 9'],
      [true, undefined],
      [true, 'get 9'],
      [false, 'get 9'],
    ]);
  });
});
