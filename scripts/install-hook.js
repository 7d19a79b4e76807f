/**
 * npm's `prepare` hook: builds the package before it is packed or installed from a git URL. npm also
 * runs the hook after `npm install` and `npm ci` in a checkout.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { prepare } from './prepare.js';
import { fail, root } from './process.js';

const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
// npm sets this variable while it prepares the temporary clone of a git dependency.
const isGitInstall = env._PACOTE_NO_PREPARE_ !== undefined;

// npm passes --global on to the install that prepares the clone, which then overwrites the target.
if (isGlobal && isGitInstall) {
  fail(
    'npm cannot build a git dependency during a global install. Run "npm pack" with the same git URL, then "npm install --global" with the tarball.',
  );
}

// `npm ci --omit=dev` prunes a built checkout; building would reinstall the omitted packages.
const omitsBuildTools =
  env.NODE_ENV === 'production' &&
  ['ci', 'install'].includes(env.npm_command) &&
  !isGlobal &&
  !existsSync(join(root, 'node_modules', 'typescript'));

if (!omitsBuildTools && !(await prepare())) fail('the sources do not compile, see above.');
