/**
 * Values for the `skip` option of node:test: `false` if this machine meets a requirement, otherwise
 * the reason that the runner prints and counts.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';

/** For tests that use /proc, Linux devices, GNU flags or loopback addresses other than 127.0.0.1. */
export const skipWithoutLinux = process.platform !== 'linux' && 'needs Linux';

/**
 * For tests that need a tool that .ci/install-tools installs.
 *
 * @throws AssertionError instead of skipping if `QUORATE_TEST_REQUIRE_TOOLS` is set, as it is in CI.
 */
export function skipWithoutTool(tool: string, isInstalled = isOnPath(tool)): string | false {
  if (isInstalled) return false;
  assert(!process.env['QUORATE_TEST_REQUIRE_TOOLS'], `the required tool ${tool} is not installed`);
  return `needs ${tool}`;
}

/** Debian has no package for grpcurl, so it is optional even in CI. */
export function skipWithoutGrpcurl(): string | false {
  return !isOnPath('grpcurl') && 'needs grpcurl';
}

/** Whether the shell can find a program. */
export function isOnPath(program: string): boolean {
  return spawnSync('sh', ['-c', 'command -v "$0"', program]).status === 0;
}
