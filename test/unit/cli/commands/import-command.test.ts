import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { importCommand } from '../../../../src/cli/commands/import-command.ts';
import { splitWords } from '../../../../src/cli/console/console-grammar.ts';
import type { Word } from '../../../../src/cli/framework/command.ts';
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

/** Splits a line as a shell does, without the name of the program. */
function shellWords(line: string): readonly Word[] {
  const output = execFileSync('sh', ['-c', `quorate() { printf '%s\\0' "$@"; }; ${line}`]);
  return String(output)
    .split('\0')
    .slice(0, -1)
    .map((text) => ({ text, isQuoted: false }));
}

for (const [place, split] of Object.entries({ shell: shellWords, console: splitWords })) {
  it(`a refused import gives commands that work in a ${place}, with the typed flags`, async (t) => {
    const folder = temporaryFolder();
    t.after(folder.remove);
    const path = join(folder.path, "Ada's $HOME & co.txt");
    writeFileSync(path, "-clé d'accès\tPrice ($), `net`\na b\t1\nc\t2\n");
    const run = async (words: readonly Word[]) => {
      const output: string[] = [];
      const say = (line: string): void => void output.push(line);
      const isConsole = place === 'console';
      const session = { ...commandLineSession, isConsole, say, print: say };
      const init = { commands: [importCommand], hints: [], session, settings: {}, isConsole };
      return { code: await runWords(words, init), output };
    };
    const typed = ['import', path, '--verify', '--prefix', 'a b', '-o', 'json'];
    const refused = await run(typed.map((text) => ({ text, isQuoted: false })));
    const commands = refused.output.filter((line) => line.startsWith('    '));
    assert.deepEqual([refused.code, commands.length], [4, 4]);
    // The other two commands split the rows at commas.
    for (const command of commands.slice(2)) {
      const { code, output } = await run(split(command));
      assert.deepEqual([code, JSON.parse(output.at(-1) ?? '').records], [0, 1], command);
    }
  });
}

it('a refused import does not repeat an API token', async (t) => {
  const folder = temporaryFolder();
  t.after(folder.remove);
  const path = join(folder.path, 'table.csv');
  writeFileSync(path, 'a,1\n');
  const { stderr } = await runLine([importCommand], `import ${path} --verify --secret hunter2`);
  assert.match(stderr, /--secret TOKEN .*--headerless/);
  assert.doesNotMatch(stderr, /hunter2/);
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
