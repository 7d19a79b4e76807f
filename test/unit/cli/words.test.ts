import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { banner } from '../../../src/cli/cluster/banner.ts';
import { formatTokens } from '../../../src/cli/commands/hints-command.ts';
import { describeError, exitCodeOf } from '../../../src/cli/framework/exit-code.ts';
import { formatTable } from '../../../src/cli/framework/table.ts';
import { shorten, visible, visibleLines } from '../../../src/cli/framework/terminal.ts';
import { nearest } from '../../../src/config/suggestion.ts';

describe('exit codes', () => {
  it('tell a script whether to retry', () => {
    const codeOf = (...args: ConstructorParameters<typeof QuorateError>) =>
      exitCodeOf(new QuorateError(...args));
    assert.equal(codeOf('CONFIGURATION'), 2);
    assert.equal(codeOf('NOT_ENOUGH_REPLICAS'), 3);
    assert.equal(codeOf('WRITE_TIMEOUT', { mayHaveApplied: false }), 3);
    assert.equal(codeOf('INVALID_KEY'), 4);
    assert.equal(codeOf('LEVEL_UNREACHABLE'), 4);
    assert.equal(codeOf('WRITE_TIMEOUT', { mayHaveApplied: true }), 5);
  });
});

describe('dirty tokens', () => {
  it('are counted and shown as ranges', () => {
    assert.equal(formatTokens([]), '-');
    assert.equal(formatTokens([7]), '1 (7)');
    assert.equal(formatTokens([0, 1, 2, 5, 254, 255]), '6 (0-2 5 254-255)');
  });
});

describe('an error on stderr', () => {
  it('includes the code, the details and the next step', () => {
    const error = new QuorateError('WRITE_TIMEOUT', { received: 1, mayHaveApplied: true }, 'late');
    assert.deepEqual(describeError(error), [
      'quorate: WRITE_TIMEOUT: late (received=1)',
      'quorate: the write may have been applied; it can also take effect later, so repeat it only if applying it twice is impossible or harmless.',
    ]);
  });

  it('is one sentence if the configuration is wrong', () => {
    const error = new QuorateError('CONFIGURATION', { path: 'a' }, 'a: no; write b.');
    assert.deepEqual(describeError(error), ['quorate: a: no; write b.']);
  });
});

describe('a suggestion', () => {
  it('is the word with the smallest edit distance', () => {
    assert.equal(nearest('servr', ['server', 'timeout']), 'server');
    assert.equal(nearest('tiemout', ['server', 'timeout']), 'timeout');
  });

  it('is not made if no word is near', () => {
    assert.equal(nearest('colour', ['server', 'timeout']), undefined);
    assert.equal(nearest('x', []), undefined);
  });
});

describe('text on a terminal', () => {
  it('has no control characters', () => {
    assert.equal(visible('a\n\t\u001b[31m\u007f\u009bé'), 'a\\n\\t\\x1b[31m\\x7f\\x9bé');
  });

  it('has escapes for the C1 controls of JSON, unlike piped output and raw bytes', () => {
    const terminal = new URL('../../../src/cli/framework/terminal.js', import.meta.url);
    const outputOf = (isTty: boolean) => {
      const script = `process.stdout.isTTY = ${isTty};
        const { print, printBytes } = await import('${terminal}');
        print(JSON.stringify('\\x9bé'));
        printBytes(Buffer.from('\\x9b'));`;
      return String(execFileSync(process.execPath, ['--input-type=module', '--eval', script]));
    };
    assert.equal(outputOf(true), '"\\u009bé"\n\u009b');
    assert.equal(outputOf(false), '"\u009bé"\n\u009b');
  });

  it('keeps its line breaks outside a table', () => {
    assert.equal(visibleLines('a\n\tb\r\u001bé'), 'a\n\tb\\x0d\\x1bé');
  });

  it('is truncated at a character boundary', () => {
    assert.equal(shorten('🎉'.repeat(60)), '🎉'.repeat(60));
    assert.equal(shorten('🎉'.repeat(61)), `${'🎉'.repeat(60)}… (61 characters)`);
  });
});

describe('a table', () => {
  it('has aligned columns without borders', () => {
    assert.equal(
      formatTable(
        ['node', 'state'],
        [
          ['replica0', 'up'],
          ['r1', 'down'],
        ],
      ),
      'node      state\nreplica0  up\nr1        down',
    );
  });

  it('lines up next to characters that are two columns wide', () => {
    const rows = ['鍵', '🎉', 'key'].map((key) => [key, 'x']);
    assert.equal(formatTable(['key', 'value'], rows), 'key  value\n鍵   x\n🎉   x\nkey  x');
  });

  it('gives no width to combining characters and colours', () => {
    const cells = ['e\u0301', 'ก\u0e35', '\u001b[31mu\u001b[0m'];
    const rows = cells.map((cell) => [cell, 'x']);
    const lines = ['ab  c', ...cells.map((cell) => `${cell}   x`)];
    assert.equal(formatTable(['ab', 'c'], rows), lines.join('\n'));
  });

  it('continues a cell of several lines in its own column', () => {
    assert.equal(formatTable(['a', 'b'], [[1, 'x\ny']]), 'a  b\n1  x\n   y');
  });

  it('does not pad every row to the width of one huge cell', () => {
    const huge = 'x'.repeat(5_000);
    assert.equal(formatTable(['a', 'b'], [[huge, 1]]), `a  b\n${huge}  1`);
  });

  it('may have 200,000 rows', () => {
    const rows = Array.from({ length: 200_000 }, (_row, index) => [index, 'x']);
    const lines = formatTable(['n', 'v'], rows).split('\n');
    assert.deepEqual([lines.length, lines[1], lines.at(-1)], [200_001, '0       x', '199999  x']);
  });
});

describe('the banner', () => {
  it('lists every node and states which features are off', () => {
    const replicas = [
      { name: 'a', host: '127.0.0.1', port: 1 },
      { name: 'b', host: '::1', port: 2 },
    ];
    const said = {
      command: 'npx quorate',
      membership: 'static',
      storage: 'on a tape',
      security: undefined,
    };
    const text = banner(replicas, 'BOTH', said).join('\n');
    assert.match(text, /a {2}127\.0\.0\.1:1/);
    assert.match(text, /b {2}\[::1\]:2/);
    assert.match(text, /npx quorate put 7 hello -s 127\.0\.0\.1:1/);
    assert.match(text, /static/);
    assert.match(text, /Security: none/);
    assert.match(text, /Storage: on a tape/);
  });
});
