/** The recorded public surface of each release, and the accepted differences from it. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../support/cli/installation.ts';
import { exceptions } from './exceptions.ts';

const folder = join(checkout, 'test/surface/releases');

/** The abbreviated commit of each release. */
export const releases: readonly string[] = readdirSync(folder);

export function recordedPath(release: string, file: string): string {
  return join(folder, release, file);
}

export function recordedFacts(release: string): readonly string[] {
  return readFileSync(recordedPath(release, 'behaviour.txt'), 'utf8').trimEnd().split('\n');
}

/** Fails on each difference from a release that the exception list does not cover. */
export function assertCompatible(release: string, differences: readonly string[]): void {
  const accepted = exceptions
    .filter((exception) => exception.releases?.includes(release) ?? true)
    .flatMap(({ matches }) => matches);
  const broken = differences.filter((line) => !accepted.some((pattern) => pattern.test(line)));
  assert.ok(
    broken.length === 0,
    `Programs written for ${release} rely on the following. Restore each item, or explain in test/surface/exceptions.ts why the change is harmless.\n${broken.join('\n')}`,
  );
}
