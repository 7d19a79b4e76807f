import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { inspect } from 'node:util';
import { readTextFile } from '../../../src/runtime/text-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'quorate-text-'));
const path = join(folder, 'input.txt');
after(() => rmSync(folder, { recursive: true }));

function read(content: Buffer | string): string {
  writeFileSync(path, content);
  return readTextFile(path);
}

const text = 'café 🙂\n\n\ufeff日本\n';
const encodings: Record<string, Buffer> = {
  'UTF-8': Buffer.from(text),
  'UTF-8 with a BOM': Buffer.from(`\ufeff${text}`),
  'UTF-16LE with a BOM': Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16BE with a BOM': Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};

describe('text files', () => {
  for (const [name, bytes] of Object.entries(encodings)) {
    it(`decodes ${name}`, () => {
      assert.equal(read(bytes), text);
    });
  }

  it('normalizes line endings and reads files shorter than a BOM', () => {
    assert.deepEqual(['a\r\nb\rc\n', 'a', '', '\ufeff'].map(read), ['a\nb\nc\n', 'a', '', '']);
  });

  it('names the cause when a file cannot be decoded', () => {
    assert.throws(() => read(Buffer.from('fffe610062', 'hex')), /invalid UTF-16/);
    assert.throws(() => read(Buffer.from('fffe000061000000', 'hex')), /save it as UTF-8/);
    assert.throws(() => read('first\ns\0e\0'), /input\.txt:2: found a NUL byte/);
    assert.throws(() => readTextFile(folder), /cannot read .*EISDIR/);
  });

  it('does not repeat an API token that is given as a path', () => {
    const token = 'q7Zk2Lm9Xw4Rt8Bv1Nc6Hy3Jd5Fg0PsA';
    assert.throws(
      () => readTextFile(token),
      (error) => /ENOENT/.test(String(error)) && !inspect(error).includes(token),
    );
    assert.throws(() => readTextFile(join(folder, token)), new RegExp(token));
  });

  it('accepts a file at the size limit and rejects one more byte', () => {
    const limit = 4 * 1024 * 1024;
    assert.equal(read('x'.repeat(limit)).length, limit);
    truncateSync(path, limit + 1);
    assert.throws(() => readTextFile(path), /too large: the limit is 4 MiB/);
  });
});
