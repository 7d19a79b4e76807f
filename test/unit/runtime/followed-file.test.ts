import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { FollowedFile } from '../../../src/runtime/followed-file.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';

describe('FollowedFile', () => {
  it('loads an empty file only once it has stayed empty for a second', (context) => {
    const folder = mkdtempSync(join(tmpdir(), 'quorate-followed-'));
    context.after(() => rmSync(folder, { recursive: true }));
    const path = join(folder, 'users.txt');
    writeFileSync(path, 'first');
    let checks = 0;
    let ageMs = 0;
    const clock = {
      monotonicMs: () => 1_000 * checks++,
      realtimeMs: () => statSync(path).ctimeMs + ageMs,
      schedule: () => assert.fail(),
    };
    const load = () => readFileSync(path, 'utf8');
    const file = new FollowedFile({ clock, logger: silentLogger }, [path], load);
    const write = (text: string) => {
      writeFileSync(path, text);
      return file.current;
    };
    assert.deepEqual([write(''), write('second'), write('')], ['first', 'second', 'second']);
    ageMs = 1_001;
    assert.equal(file.current, '');
  });
});
