/**
 * Bundles dashboard/ into the self-contained assets that nodes serve. Script and style names
 * contain a content hash, so browsers can cache them indefinitely. Every file is precompressed, so
 * nodes spend no CPU on compression.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { root } from './process.js';

/**
 * Writes the page into a folder.
 *
 * @returns whether that worked. If not, the reasons were printed.
 */
export async function buildPage(folder) {
  const sources = join(root, 'dashboard');
  let bundled;
  try {
    bundled = await build({
      absWorkingDir: root,
      entryPoints: { page: join(sources, 'main.tsx'), style: join(sources, 'style.css') },
      outdir: folder,
      entryNames: '[name]-[hash]',
      chunkNames: 'chunk-[hash]',
      splitting: true,
      bundle: true,
      format: 'esm',
      target: ['es2022', 'chrome111', 'firefox113', 'safari16.4'],
      jsx: 'automatic',
      jsxImportSource: 'preact',
      minify: true,
      legalComments: 'none',
      logLevel: 'error',
      write: false,
    });
  } catch {
    return false;
  }
  mkdirSync(folder, { recursive: true });
  const write = (name, bytes) => {
    writeFileSync(join(folder, name), bytes);
    writeFileSync(join(folder, `${name}.gz`), gzipSync(bytes, { level: 9 }));
  };
  let html = readFileSync(join(sources, 'index.html'), 'utf8');
  for (const { path, contents } of bundled.outputFiles) {
    const name = basename(path);
    write(name, contents);
    html = html.replace(name.replace(/-[^-]+(?=\.)/, ''), name);
  }
  write('index.html', html);
  // Both are MIT-licensed, so their notices must ship with the bundle.
  const licenses = ['preact', 'uplot'].map((name) => {
    const text = readFileSync(join(root, 'node_modules', name, 'LICENSE'), 'utf8');
    return `${name}\n\n${text.trim()}\n`;
  });
  writeFileSync(join(folder, 'licenses.txt'), licenses.join('\n\n'));
  return true;
}
