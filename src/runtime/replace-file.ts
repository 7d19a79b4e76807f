import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { QuorateError } from '../base/quorate-error.ts';

/**
 * Replaces a file atomically: a concurrent reader sees either the old or the new content.
 *
 * @throws QuorateError CONFIGURATION
 */
export function replaceFile(path: string, content: string, mode: number): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(`${path}.new`, content, { mode });
    renameSync(`${path}.new`, path);
  } catch (error: unknown) {
    const { reason } = QuorateError.from(error).details;
    throw new QuorateError('CONFIGURATION', { path }, `cannot write ${path}: ${reason}`);
  }
}
