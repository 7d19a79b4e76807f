import { existsSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Every release's backup job names its exports like this. */
export const oldExport = '2020-01-31-031700.ndjson';
const recentExport = '2020-02-29-031700.ndjson';
const names = [
  oldExport,
  `${oldExport}.partial`,
  `${oldExport}.gz`,
  recentExport,
  `${oldExport}.keep`,
  `keep/${oldExport}`,
  `keep/${oldExport}.partial`,
  '2020-01-31-manual.ndjson',
  'before-upgrade.ndjson',
  'manual.ndjson.partial',
];

/** Fills a folder with a job's and an operator's exports, and returns those that `job` deletes. */
export function deletedBy(folder: string, job: () => void): string[] {
  mkdirSync(join(folder, 'keep'), { recursive: true });
  for (const name of names) {
    writeFileSync(join(folder, name), '');
    if (name !== recentExport) utimesSync(join(folder, name), 0, 0);
  }
  job();
  return names.filter((name) => !existsSync(join(folder, name)));
}
