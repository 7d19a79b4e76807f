import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/** The typed client and its adapters. */
export type Library = typeof import('../../../src/client/index.ts') &
  typeof import('../../../src/client/adapters/express-rate-limit.ts') &
  typeof import('../../../src/client/adapters/express-session.ts') &
  typeof import('../../../src/client/adapters/keyv.ts') &
  typeof import('../../../src/client/adapters/node-cron.ts') &
  typeof import('../../../src/client/adapters/unstorage.ts');

const adapters = ['express-rate-limit', 'express-session', 'keyv', 'node-cron', 'unstorage'];

/** Loads the library of a built checkout. */
export async function loadLibrary(build: string): Promise<Library> {
  const modules = ['index', ...adapters.map((name) => `adapters/${name}`)].map(
    (name) => import(pathToFileURL(resolve(build, `dist/src/client/${name}.js`)).href),
  );
  return Object.assign({}, ...(await Promise.all(modules)));
}
