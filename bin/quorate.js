#!/usr/bin/env node
/** The `quorate` command: starts the compiled command line, which reads `process.argv`. */
import { existsSync } from 'node:fs';
import { dirname, isAbsolute } from 'node:path';
import { requireNode, warnOfUnsupportedNode } from '../scripts/node-version.js';

requireNode(20, 0);
warnOfUnsupportedNode();

const main = new URL('../dist/src/cli/main.js', import.meta.url);
/** Builds up to 1.0.0 lack this file, and would report the version in the newer package.json. */
const builtVersion = new URL('../dist/src/server/process/built-version.js', import.meta.url);

if (!existsSync(main)) {
  refuse('not built yet; run `npm run build` first.');
} else if (!existsSync(builtVersion)) {
  refuse(
    'dist/ holds the build of an earlier release; run `npm run build` in the checkout. If you installed a tarball, then pack and install it again.',
  );
} else {
  try {
    await import(main.href);
  } catch (error) {
    if (!isShortOfFiles(error)) throw error;
    const advice = 'raise the limit with "ulimit -n 4096", or LimitNOFILE= for systemd';
    refuse(`the open file limit is too low: ${advice}`);
  }
}

function refuse(message) {
  process.stderr.write(`quorate: ${message}\n`);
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
