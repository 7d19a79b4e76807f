import { readFileSync } from 'node:fs';

/**
 * An esbuild plugin that replaces `import.meta.url`, so that a bundled or converted module still
 * finds the files next to its original location.
 *
 * @param expressionFor maps a module's path to the JavaScript expression to substitute.
 */
export function rewriteModuleUrls(expressionFor) {
  return {
    name: 'rewrite module URLs',
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.js$/ }, ({ path }) => {
        const text = readFileSync(path, 'utf8');
        if (!text.includes('import.meta.url')) return undefined;
        return { contents: text.replaceAll('import.meta.url', expressionFor(path)), loader: 'js' };
      }),
  };
}
