import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { importCommand } from '../../../src/cli/commands/import-command.ts';
import { runWords } from '../../../src/cli/framework/command-line.ts';
import { commandLineSession, type Session } from '../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import type { ImportedEntry } from '../../../src/client/transport/responses.ts';
import { temporaryFolder } from '../../support/processes.ts';

it('quorate import reports where to resume when interrupted in a console', async () => {
  const folder = temporaryFolder();
  const path = join(folder.path, 'all.ndjson');
  const version = '01a2833b13fe0000-replica0';
  const lines = Array.from({ length: 3_000 }, (_, index) =>
    JSON.stringify({ key: `k${index}`, tombstone: true, version }),
  );
  writeFileSync(path, lines.join('\n'));
  const interruption = new AbortController();
  const importEntries = async (entries: readonly ImportedEntry[]) => {
    if (entries[0]?.key === 'k1024') interruption.abort();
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
  assert.match(
    said.at(-1) ?? '',
    /^quorate: interrupted; lines up to 1024 are done: .* --from-line 1025 /,
  );
});
