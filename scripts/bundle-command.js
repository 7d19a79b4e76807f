/**
 * Bundles the CLI, because loading hundreds of small modules adds about 50% to startup time. npm
 * packages stay external.
 */
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';
import { rewriteModuleUrls } from './rewrite-module-urls.js';

/**
 * Replaces the compiled entry point with the bundle.
 *
 * @param compiled the compiler's output folder.
 * @returns whether bundling succeeded. Errors are printed.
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
      // Each command loads only the chunks it needs.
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
