/** Finds the compiled files behind the `exports` of package.json. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { readJson, root } from './process.js';

const relativeImport = /\b(?:from |import |import\()['"](\.\.?\/[^'"]+\.[jt]s)['"]/g;

/** Maps each exported subpath, such as `./client`, to its module, relative to dist/. */
export function publicEntries(checkout = root) {
  const { exports } = readJson(join(checkout, 'package.json'));
  return Object.fromEntries(
    Object.entries(exports)
      .filter(([, conditions]) => conditions.default !== undefined)
      .map(([subpath, conditions]) => [subpath, posix.relative('dist', conditions.default)]),
  );
}

/**
 * Lists the entry points and their transitive imports, relative to `folder`.
 *
 * @param extension `.js` to follow code, `.d.ts` to follow type declarations.
 */
export function importClosure(folder, entries, extension) {
  const withExtension = (path) => path.replace(/\.[jt]s$/, extension);
  const found = new Set(entries.map(withExtension));
  for (const path of found) {
    for (const [, specifier] of readFileSync(join(folder, path), 'utf8').matchAll(relativeImport)) {
      found.add(withExtension(posix.join(posix.dirname(path), specifier)));
    }
  }
  return [...found];
}
