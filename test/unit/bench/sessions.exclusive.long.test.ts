/** Smoke test of `npm run bench -- sessions`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { isOnPath } from '../../support/requirements.ts';

const main = fileURLToPath(new URL('../../../bench/sessions/main.js', import.meta.url));
const run = (env: NodeJS.ProcessEnv) =>
  promisify(execFile)(process.execPath, [main, '--seconds=0.1', '--rounds=1'], { env });

describe('npm run bench -- sessions', () => {
  const skip = !isOnPath('redis-server') && 'needs redis-server';

  it('measures each kind of request on both stores', { skip }, async () => {
    const { stdout } = await run(process.env);
    const rows = stdout.matchAll(/^\| (.+?) +(\| +[\d,.]*[1-9][\d,.]*( to [\d.]+)? +){6}\|$/gm);
    assert.deepEqual(
      [...rows].map(([, name]) => name),
      [
        'Reads, busy sessions',
        'Reads, visits of five',
        'Reads, over 1 s apart',
        'The same, touch skipped',
        'Changes',
      ],
    );
    assert.match(stdout, / 0 failed requests/);
  });

  it('says that redis-server is missing', async () => {
    const expected = { code: 2, stderr: /^bench: redis-server is not on PATH: install Redis/ };
    await assert.rejects(run({ ...process.env, PATH: import.meta.dirname }), expected);
  });
});
