/**
 * Loads LMDB's native module. Loading is eager, so that an unsupported platform is reported before a
 * data directory is touched, and is never mistaken for a failed integrity check.
 */
import { createRequire } from 'node:module';
import type * as Lmdb from 'lmdb';
import { QuorateError } from '../../../base/quorate-error.ts';

export const lmdb = load();

function load(): typeof Lmdb {
  try {
    return createRequire(import.meta.url)('lmdb');
  } catch (error: unknown) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'ERR_DLOPEN_FAILED' && !message.startsWith('No native build')) throw error;
    const remedy = /GLIBC(XX)?_[\d.]+' not found/.test(message)
      ? 'The server needs glibc 2.34 or later (Debian 12, Ubuntu 22.04, RHEL 9): upgrade the system or use a container'
      : 'Reinstall Quorate on this machine, including optional dependencies';
    const [cause] = message.split('\n');
    throw new QuorateError(
      'CONFIGURATION',
      {},
      `Cannot load the LMDB storage engine. ${remedy}. Cause: ${cause}`,
    );
  }
}
