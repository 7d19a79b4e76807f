/** Reads the type declarations that a built checkout exports. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

export interface Declarations {
  /** The declaration file of each exported subpath, such as `./client`. */
  readonly entries: Readonly<Record<string, string>>;
  /** The text of the entries and of all files that they import, by path. */
  readonly files: Readonly<Record<string, string>>;
}

function resolve(importer: string, specifier: string): string {
  return posix.join(posix.dirname(importer), specifier).replace(/\.[jt]s$/, '.d.ts');
}

/** Drops comments, and `#private` markers so that two versions of a class compare structurally. */
export function readDeclarations(checkout: string): Declarations {
  const read = (path: string): string => readFileSync(join(checkout, path), 'utf8');
  const exports: Record<string, { default?: string }> = JSON.parse(read('package.json')).exports;
  const entries: Record<string, string> = {};
  for (const [subpath, { default: module }] of Object.entries(exports)) {
    if (module !== undefined) entries[subpath] = resolve('package.json', module);
  }
  const files: Record<string, string> = {};
  const paths = new Set(Object.values(entries));
  for (const path of paths) {
    files[path] = read(path).replace(/\/\*\*[\s\S]*?\*\/|#private;/g, '');
    for (const [, specifier = ''] of files[path].matchAll(/['"](\.\.?\/[^'"]+\.[jt]s)['"]/g)) {
      paths.add(resolve(path, specifier));
    }
  }
  return { entries, files };
}

export interface Exported {
  readonly name: string;
  readonly keyword: string;
  readonly isGeneric: boolean;
}

/** Lists the declarations that a file exports, following re-exports. */
export function exportsOf(files: Declarations['files'], path: string): readonly Exported[] {
  const text = files[path] ?? '';
  const declared = [
    ...text.matchAll(/^export (?:declare )?(class|const|function|interface|type) (\w+)(<)?/gm),
  ].map(([, keyword = '', name = '', bracket]) => ({
    name,
    keyword,
    isGeneric: bracket !== undefined,
  }));
  const forwarded = [
    ...text.matchAll(/^export (?:type )?(\*|\{[^}]*\}) from ['"](.+)['"]/gm),
  ].flatMap(([, names = '', specifier = '']) =>
    exportsOf(files, resolve(path, specifier)).filter(
      ({ name }) => names === '*' || names.split(/\W+/).includes(name),
    ),
  );
  return [...declared, ...forwarded];
}
