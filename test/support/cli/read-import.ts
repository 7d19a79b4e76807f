import { writeFileSync } from 'node:fs';
import { elementsOf } from '../../../src/cli/backup/formats/chunked.ts';
import { ImportReport } from '../../../src/cli/backup/import-report.ts';
import { ImportSource, type SourceOptions } from '../../../src/cli/backup/import-source.ts';
import { textOf } from '../../../src/cli/framework/key-value-output.ts';
import type { ImportedEntry } from '../../../src/client/transport/responses.ts';
import { formatKey } from '../../../src/config/key-spelling.ts';

/** Writes a file and reads it as `quorate import` does. */
export async function readImport(
  path: string,
  content: string | Uint8Array,
  options: Partial<SourceOptions> = {},
) {
  writeFileSync(path, content);
  const said: string[] = [];
  const report = new ImportReport((line) => said.push(line));
  const entries: ImportedEntry[] = [];
  const source = new ImportSource(path, { nowMs: 1_000, ...options }, report);
  for await (const item of elementsOf(source.items())) {
    if ('problem' in item) report.reject(item.line, item.problem);
    else entries.push(item.entry);
  }
  const values = Object.fromEntries(
    entries.map(({ key, value }) => [formatKey(key), value && textOf(value)]),
  );
  return { entries, values, messages: said.join('\n'), code: report.exitCode };
}
