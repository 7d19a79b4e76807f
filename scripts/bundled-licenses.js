/** Collects the license notices that must accompany bundled copies of npm packages. */
import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { root } from './process.js';

/**
 * Returns each package's license file or, if it has none, the notices at the top of its files.
 *
 * @param inputs the paths of the bundled files, relative to the checkout and with forward slashes.
 */
export function licensesOf(inputs) {
  const notices = new Set();
  for (const input of inputs.toSorted()) {
    const [folder, name] = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(input) ?? [];
    if (folder === undefined) continue;
    const file = readdirSync(resolve(root, folder)).find((each) => /^licen[sc]e/i.test(each));
    const notice =
      file === undefined
        ? /^\/\/ Copyright.*\n(\/\/.*\n)*/.exec(readFileSync(resolve(root, input), 'utf8'))?.[0]
        : readFileSync(resolve(root, folder, file), 'utf8');
    if (notice !== undefined) notices.add(`${name}\n\n${notice.trim()}\n`);
  }
  return [...notices].join('\n----\n\n');
}
