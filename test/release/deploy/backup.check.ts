/** Checks what the chart's backup script deletes. `pods.check.ts` runs it against real nodes. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { it } from 'node:test';
import { temporaryFolder } from '../../support/processes.ts';
import { deletedBy, oldExport } from './backup-folder.ts';
import { podSpecOf, render, secureValues } from './chart.ts';

for (const [days, expired] of [
  ['14', [oldExport]],
  ['1', [oldExport]],
  ['null', []],
] as const) {
  it(`deletes only its own expired and partial exports with retentionDays=${days}`, async (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const manifests = await render([...secureValues, `backup.retentionDays=${days}`]);
    const pod = podSpecOf(manifests.find(({ kind }) => kind === 'CronJob'));
    const script = `quorate() { :; }\n${pod?.containers[0].command.at(-1)}`;
    const deleted = deletedBy(join(folder.path, 'quorate-exports'), () =>
      execFileSync('sh', ['-ec', script], { cwd: folder.path }),
    );
    assert.deepEqual(deleted, [...expired, `${oldExport}.partial`]);
  });
}

for (const command of ['export', 'import']) {
  it(`fails and keeps every complete export if quorate ${command} fails`, async (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const pod = podSpecOf((await render(secureValues)).find(({ kind }) => kind === 'CronJob'));
    const [shell = '', flags = '', body] = pod?.containers[0].command ?? [];
    const script = `quorate() { [ $1 != ${command} ] || return 3; }\n${body}`;
    const deleted = deletedBy(join(folder.path, 'quorate-exports'), () =>
      assert.equal(spawnSync(shell, [flags, script], { cwd: folder.path }).status, 3),
    );
    assert.deepEqual(deleted, [`${oldExport}.partial`]);
  });
}

it('exports live only with backup.live', async () => {
  for (const isLive of [false, true]) {
    const manifests = await render([...secureValues, `backup.live=${isLive}`]);
    const pod = podSpecOf(manifests.find(({ kind }) => kind === 'CronJob'));
    assert.equal(/quorate export .* --live\n/.test(`${pod?.containers[0].command.at(-1)}`), isLive);
  }
});
