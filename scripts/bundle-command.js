/**
 * Bundles the command line with all that it loads: a process that opens hundreds of small files first
 * takes half as long again to start. Packages stay outside.
 */
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';
import { rewriteModuleUrls } from './rewrite-module-urls.js';

/**
 * Puts the bundle in the place of the compiled entry.
 *
 * @param compiled the folder of what the compiler has made.
 * @returns whether that worked. If not, the reasons were printed.
 */
export async function bundleCommand(compiled) {
  const entry = join(compiled, 'src/cli/main.js');
  const originalUrl = (path) =>
    `new URL(${JSON.stringify(relative(dirname(entry), path))}, import.meta.url).href`;
  try {
    await build({
      entryPoints: [entry],
      outdir: dirname(entry),
      allowOverwrite: true,
      bundle: true,
      // What a command does not need is not loaded.
      splitting: true,
      format: 'esm',
      platform: 'node',
      packages: 'external',
      sourcemap: true,
      logLevel: 'error',
      plugins: [rewriteModuleUrls(originalUrl)],
    });
    return true;
  } catch {
    return false;
  }
}
