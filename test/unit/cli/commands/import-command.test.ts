import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { importCommand } from '../../../../src/cli/commands/import-command.ts';
import { runWords } from '../../../../src/cli/framework/command-line.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';
import type { ImportedEntry } from '../../../../src/client/transport/responses.ts';
import { runLine } from '../../../support/cli/run-line.ts';
import { temporaryFolder } from '../../../support/processes.ts';

it('quorate import reports where to resume when interrupted in a console', async () => {
  const folder = temporaryFolder();
  const path = join(folder.path, 'all.ndjson');
  const version = '01a2833b13fe0000-replica0';
  const lines = Array.from({ length: 3_000 }, (_, index) =>
    JSON.stringify({ key: `k${index}`, tombstone: true, version }),
  );
  writeFileSync(path, lines.join('\n'));
  const interruption = new AbortController();
  let linesDone = 0;
  const importEntries = async (entries: readonly ImportedEntry[]) => {
    if (entries.some(({ key }) => key === 'k1024')) interruption.abort();
    if (!interruption.signal.aborted) linesDone += entries.length;
    return entries.map(() => 'stored');
  };
  const said: string[] = [];
  const session: Session = {
    ...commandLineSession,
    isConsole: true,
    interruption: interruption.signal,
    say: (line) => void said.push(line),
    askOne: (_args, call) => call({ importEntries } as unknown as NodeClient),
  };
  const words = ['import', path].map((text) => ({ text, isQuoted: false }));
  const init = { commands: [importCommand], hints: [], session, settings: {}, isConsole: true };
  await assert.rejects(runWords(words, init));
  folder.remove();
  const advice = `lines up to ${linesDone} are done: .* --from-line ${linesDone + 1} `;
  assert.match(said.at(-1) ?? '', new RegExp(`^quorate: interrupted; ${advice}`));
});

it('quorate import refuses flags that do not apply to its input', async (t) => {
  const folder = temporaryFolder();
  t.after(folder.remove);
  const path = join(folder.path, 'all.ndjson');
  writeFileSync(path, '{"key":"user:1","value":"v"}\n');
  for (const flags of ['--key-column id', '--headerless', '--legacy-keys yes']) {
    const running = runLine([importCommand], `import ${path} --verify ${flags}`);
    await assert.rejects(running, /do not apply to jsonl|need an export of the first release/);
  }
});
