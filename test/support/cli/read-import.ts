import { writeFileSync } from 'node:fs';
import { elementsOf } from '../../../src/cli/backup/formats/chunked.ts';
import { inputFlags } from '../../../src/cli/backup/formats/import-flags.ts';
import type { Reading } from '../../../src/cli/backup/formats/import-item.ts';
import { ImportReport } from '../../../src/cli/backup/import-report.ts';
import { ImportSource, type SourceOptions } from '../../../src/cli/backup/import-source.ts';
import type { Flags } from '../../../src/cli/framework/command.ts';
import { textOf } from '../../../src/cli/framework/key-value-output.ts';
import type { ImportedEntry } from '../../../src/client/transport/responses.ts';
import { formatKey } from '../../../src/config/key-spelling.ts';

/** The options that a reading's flags set. */
function optionsOf(flags: Reading[1]): Partial<SourceOptions> {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined);
  const read = (name: string, text: string) => (inputFlags as Flags)[name]?.read(text);
  return Object.fromEntries(given.map(([name, value]) => [name, read(name, String(value))]));
}

/** Writes a file and reads it as `quorate import` does. `offered` has the options of each command in a refusal. */
export async function readImport(
  path: string,
  content: string | Uint8Array,
  options: Partial<SourceOptions> = {},
) {
  writeFileSync(path, content);
  const said: string[] = [];
  const offered: Partial<SourceOptions>[] = [];
  const commandWith = (flags: Reading[1]): string => {
    offered.push(optionsOf(flags));
    return JSON.stringify(flags);
  };
  const report = new ImportReport((line) => said.push(line), commandWith);
  const entries: ImportedEntry[] = [];
  const source = new ImportSource(path, { nowMs: 1_000, ...options }, report);
  for await (const item of elementsOf(source.items())) {
    if ('problem' in item) report.reject(item.line, item.problem);
    else entries.push(item.entry);
  }
  const values = Object.fromEntries(
    entries.map(({ key, value }) => [formatKey(key), value && textOf(value)]),
  );
  return { entries, values, offered, messages: said.join('\n'), code: report.exitCode };
}
