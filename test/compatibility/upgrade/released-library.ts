import { pathToFileURL } from 'node:url';
import type { rateLimitStore } from '../../../src/client/adapters/express-rate-limit.ts';
import type { sessionStore } from '../../../src/client/adapters/express-session.ts';
import type { keyvStore } from '../../../src/client/adapters/keyv.ts';
import type { runCoordinator } from '../../../src/client/adapters/node-cron.ts';
import type { unstorageDriver } from '../../../src/client/adapters/unstorage.ts';
import type { bytes, json, QuorateClient } from '../../../src/client/index.ts';

export interface Library {
  readonly QuorateClient: typeof QuorateClient;
  readonly bytes: typeof bytes;
  readonly json: typeof json;
  readonly keyvStore: typeof keyvStore;
  readonly rateLimitStore: typeof rateLimitStore;
  readonly runCoordinator: typeof runCoordinator;
  readonly sessionStore: typeof sessionStore;
  readonly unstorageDriver: typeof unstorageDriver;
}

/** Loads the client and the adapters that belong to the `quorate` entry point of a release. */
export async function importLibrary(program: string): Promise<Library> {
  const adapters = ['express-rate-limit', 'express-session', 'keyv', 'node-cron', 'unstorage'];
  const modules = ['index', ...adapters.map((name) => `adapters/${name}`)].map(
    (path) => import(new URL(`../client/${path}.js`, pathToFileURL(program)).href),
  );
  return Object.assign({}, ...(await Promise.all(modules)));
}
