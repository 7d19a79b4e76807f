import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** What to type in another terminal, in the current directory, to run Quorate. */
export function invocation(searchPath: string = process.env['PATH'] ?? ''): string {
  if (existsSync('bin/quorate.js')) return 'node bin/quorate.js';
  // npm adds node_modules/.bin to the path of this process only.
  const folders = searchPath
    .split(delimiter)
    .filter((folder) => folder !== '' && !folder.includes('node_modules'));
  return folders.some((folder) => existsSync(join(folder, 'quorate'))) ? 'quorate' : 'npx quorate';
}
