import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const repositoryRoot = fileURLToPath(new URL('../../../..', import.meta.url));

export interface Page {
  /** Relative to the repository root. */
  readonly path: string;
  readonly text: string;
}

/** Pages whose `sh` samples three-machines.long.test.ts runs. */
export const deploymentPages: readonly string[] = [
  'docs/operate/deploy.md',
  'docs/operate/security.md',
  'docs/operate/backup.md',
  'docs/operate/scale.md',
];

/** Reads every Markdown page of the manual. */
export function readPages(): readonly Page[] {
  const docs = readdirSync(join(repositoryRoot, 'docs'), { recursive: true });
  return [
    ...readdirSync(repositoryRoot),
    ...docs.map((name) => `docs/${name}`),
    'examples/README.md',
    'test/README.md',
  ]
    .filter((path) => path.endsWith('.md'))
    .map((path) => ({ path, text: readFileSync(join(repositoryRoot, path), 'utf8') }));
}
