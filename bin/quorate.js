#!/usr/bin/env node
/** The `quorate` command: starts the compiled command line, which reads `process.argv`. */
import { existsSync } from 'node:fs';
import { dirname, isAbsolute } from 'node:path';

const main = new URL('../dist/src/cli/main.js', import.meta.url);
if (existsSync(main)) {
  try {
    await import(main.href);
  } catch (error) {
    if (!isShortOfFiles(error)) throw error;
    const advice = 'raise the limit with "ulimit -n 4096", or LimitNOFILE= for systemd';
    process.stderr.write(`quorate: the open file limit is too low: ${advice}\n`);
    process.exitCode = 2;
  }
} else {
  process.stderr.write('quorate: not built yet; run `npm run build` first.\n');
  process.exitCode = 2;
}

/**
 * Detects file descriptor exhaustion, which Node also misreports as a missing package or a
 * directory import.
 */
function isShortOfFiles({ code, message }) {
  const [, missing = ''] = /'(.+)' imported from/.exec(message) ?? [];
  const isThere = isAbsolute(missing) && existsSync(dirname(missing));
  if (code === 'ERR_MODULE_NOT_FOUND') return isThere;
  return code === 'EMFILE' || code === 'ERR_UNSUPPORTED_DIR_IMPORT';
}
