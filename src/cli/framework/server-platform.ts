import { usageError } from './exit-code.ts';

/**
 * Rejects native Windows: a node depends on POSIX signals and on fsync of directories.
 *
 * @throws QuorateError CONFIGURATION
 */
export function requireServerPlatform(): void {
  if (process.platform !== 'win32') return;
  throw usageError(
    'the server needs Linux or macOS. On Windows, install WSL with "wsl --install" and run it there. Clients do not need WSL.',
  );
}
