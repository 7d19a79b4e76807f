import { readFileSync } from 'node:fs';

/** The version in package.json. The path is relative to the compiled file, under `dist/`. */
export function programVersion(): string {
  const manifest = readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(manifest) as { version: string }).version;
}
