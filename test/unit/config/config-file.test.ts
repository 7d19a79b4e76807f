import assert from 'node:assert/strict';
import { it } from 'node:test';
import { parseConfig } from '../../../src/config/config-file.ts';

it('the error for a comment in a config file names the cause and the line', () => {
  for (const text of [
    '\n// note\n{"a": 1}',
    '{\n# note\n"a": 1}',
    '{\n"a": 1, /* note */\n"b": 2}',
    '{\n"a": 1// note\n}',
    '{"a": 1}\n// note',
  ])
    assert.throws(() => parseConfig(text, 'f'), /f:2: comments are not allowed/, text);
  assert.equal(parseConfig('{"a": "//#"}', 'f')[0]?.value, '//#');
});
