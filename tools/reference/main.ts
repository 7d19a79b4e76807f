/** `npm run docs`: writes the generated reference pages. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../test/support/docs/pages.ts';
import { referencePages } from './reference-pages.ts';

for (const [path, render] of Object.entries(referencePages)) {
  writeFileSync(join(repositoryRoot, path), await render());
  process.stdout.write(`wrote ${path}\n`);
}
