/**
 * Bundles the CLI, because most of its startup time goes to loading small ES modules. Two packages
 * that consist of many such modules are bundled too. The other packages stay external, so that they
 * find their native code and users can update them, and are loaded with the faster `require`.
 */
import { writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';
import { licensesOf } from './bundled-licenses.js';
import { root } from './process.js';
import { rewriteModuleUrls } from './rewrite-module-urls.js';

const bundledPackages = /^(yargs|@bufbuild\/protobuf)(\/|$)/;

/**
 * Replaces the compiled entry point with the bundle.
 *
 * @param compiled the compiler's output folder.
 * @returns whether bundling succeeded. Errors are printed.
 */
export async function bundleCommand(compiled) {
  const entry = join(compiled, 'src/cli/main.js');
  const outdir = dirname(entry);
  const originalUrl = (path) => {
    // Yargs locates its messages relative to its own files.
    const [, inYargs] = /node_modules[\\/]yargs[\\/](.+)/.exec(path) ?? [];
    return inYargs === undefined
      ? `new URL(${JSON.stringify(relative(outdir, path))}, import.meta.url).href`
      : `new URL(${JSON.stringify(inYargs)}, import.meta.resolve('yargs')).href`;
  };
  const result = await build({
    absWorkingDir: root,
    // Yargs gets its own chunk, because test/support/cli-host.ts evaluates main.js for every command.
    entryPoints: { main: entry, yargs: 'yargs' },
    outdir,
    allowOverwrite: true,
    bundle: true,
    // Each command loads only the chunks it needs.
    splitting: true,
    format: 'esm',
    platform: 'node',
    banner: {
      js: `import { createRequire as createBundleRequire } from 'node:module';
const require = createBundleRequire(import.meta.url);`,
    },
    sourcemap: true,
    metafile: true,
    logLevel: 'error',
    plugins: [requireExternalPackages(join(compiled, '/')), rewriteModuleUrls(originalUrl)],
  }).catch(() => undefined);
  if (result === undefined) return false;
  const inputs = Object.keys(result.metafile.inputs);
  writeFileSync(join(outdir, 'bundled-licenses.txt'), licensesOf(inputs));
  return true;
}

/** An esbuild plugin that turns the package imports of modules in `folder` into `require` calls. */
function requireExternalPackages(folder) {
  const namespace = 'external';
  return {
    name: 'require external packages',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /.*/, namespace }, () => ({ external: true }));
      onResolve({ filter: /^[^.]/, namespace: 'file' }, ({ path, importer }) =>
        importer.startsWith(folder) && !isBuiltin(path) && !bundledPackages.test(path)
          ? { path, namespace }
          : undefined,
      );
      onLoad({ filter: /.*/, namespace }, ({ path }) => ({
        contents: `module.exports = require(${JSON.stringify(path)});`,
      }));
    },
  };
}
