import { readFileSync } from 'node:fs';
import { builtVersion } from './built-version.ts';

/**
 * The version of the sources that this program was built from. package.json can be newer than `dist/`, so
 * it is read only if the program was compiled with plain `tsc`.
 */
export function programVersion(): string {
  if (builtVersion !== undefined) return builtVersion;
  const manifest = readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(manifest) as { version: string }).version;
}
