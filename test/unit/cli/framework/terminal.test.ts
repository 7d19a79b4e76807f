import assert from 'node:assert/strict';
import { it } from 'node:test';
import { say } from '../../../../src/cli/framework/terminal.ts';

it('a diagnostic keeps its line feeds and tabs, and no other control character', ({ mock }) => {
  const write = mock.method(process.stderr, 'write', () => true, { times: 1 });
  say('a\u001b\r\u009b\u2066\n\tb');
  assert.equal(write.mock.calls[0]?.arguments[0], 'a\\u001b\\u000d\\u009b\\u2066\n\tb\n');
});
