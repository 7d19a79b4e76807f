import { linkSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Edit } from './mutant.ts';

const compiled = join(import.meta.dirname, '../../..');
/** Inside the checkout, so that the copies resolve its node_modules. */
const copies = join(compiled, '..', '.mutants');

/**
 * Copies the compiled code and applies `edits`. Unchanged files are hard links.
 *
 * @returns the directory, to be passed to {@link removeCopy}.
 * @throws Error if a pattern does not match exactly once, which means the edit is out of date.
 */
export function brokenCopy(name: string, edits: readonly Edit[]): string {
  const folder = join(copies, name.replace(/\W+/g, '-'));
  rmSync(folder, { recursive: true, force: true });
  for (const part of ['src', 'generated', 'test'])
    linkAll(join(compiled, part), join(folder, part));
  for (const { file, find, replace } of edits) {
    const path = join(folder, file);
    const text = readFileSync(path, 'utf8');
    const parts = text.split(find);
    if (parts.length !== 2) {
      throw new Error(`"${name}": ${file} holds ${JSON.stringify(find)} ${parts.length - 1} times`);
    }
    // Unlink first: writing through the hard link would change the original.
    rmSync(path);
    writeFileSync(path, parts.join(replace));
  }
  return folder;
}

export function removeCopy(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
}

function linkAll(from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isDirectory()) linkAll(source, target);
    else if (entry.name.endsWith('.js')) linkSync(source, target);
  }
}
